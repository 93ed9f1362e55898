package web

import (
	"cmp"
	"io"
	"net/http"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/clock"
)

const (
	profilesPath      = "/debug/pprof/"
	maxProfileSeconds = 300
	maxProfiles       = 2 // at a time, so that stacks can be read during a CPU profile
)

// Profiles serves Go's profiles to the users whom authorize does not refuse.
//
// It does not use net/http/pprof. Importing that would add its routes, without a login, to the default
// mux of every program that embeds Kalda. One of them shows the command line, which can hold secrets.
func Profiles(gate *access.Gate, authorize func(*access.User) error) http.Handler {
	slots := make(chan struct{}, maxProfiles)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if access.FromAnotherSite(r) {
			writeText(w, http.StatusForbidden, "Pages of other sites may not load profiles.")
			return
		}
		user, refusal := gate.Identify(r)
		if refusal != nil {
			refusal.WriteHeader(w)
			_, _ = io.WriteString(w, refusal.Reason+"\n")
			return
		}
		if err := authorize(user); err != nil {
			writeText(w, http.StatusForbidden, err.Error())
			return
		}
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
			serveProfile(w, r)
		default:
			writeText(w, http.StatusServiceUnavailable, "Too many profiles are being taken. Try again later.")
		}
	})
}

func serveProfile(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Type", "application/octet-stream")
	switch name := strings.TrimPrefix(r.URL.Path, profilesPath); name {
	case "":
		writeText(w, http.StatusOK, "allocs\ngoroutine?debug=2\nheap\nprofile?seconds=30\nthreadcreate\ntrace?seconds=1")
	case "profile":
		record(w, r, "30", pprof.StartCPUProfile, pprof.StopCPUProfile)
	case "trace":
		record(w, r, "1", trace.Start, trace.Stop)
	default:
		writeSnapshot(w, r, pprof.Lookup(name))
	}
}

func writeSnapshot(w http.ResponseWriter, r *http.Request, profile *pprof.Profile) {
	debug, err := strconv.Atoi(cmp.Or(r.URL.Query().Get("debug"), "0"))
	switch {
	case profile == nil:
		writeText(w, http.StatusNotFound, "There is no such profile.")
	case err != nil || r.URL.Query().Has("seconds"):
		writeText(w, http.StatusBadRequest, "This profile is a snapshot. It takes only debug=0, 1 or 2.")
	default:
		if debug > 0 {
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		}
		_ = profile.WriteTo(w, debug) // It fails only if the client has left.
	}
}

// record runs a recorder for the requested number of seconds, or until the client leaves.
func record(
	w http.ResponseWriter, r *http.Request, defaultSeconds string, start func(io.Writer) error, stop func(),
) {
	seconds, err := strconv.Atoi(cmp.Or(r.URL.Query().Get("seconds"), defaultSeconds))
	if err != nil || seconds < 1 || seconds > maxProfileSeconds {
		writeText(w, http.StatusBadRequest, "seconds must be from 1 to "+strconv.Itoa(maxProfileSeconds)+".")
		return
	}
	duration := time.Duration(seconds) * time.Second
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(duration + writeTimeout))
	if err := start(w); err != nil {
		writeText(w, http.StatusConflict, err.Error())
		return
	}
	defer stop()
	clock.Sleep(r.Context().Done(), duration)
}
