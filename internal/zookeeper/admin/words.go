package admin

import (
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/config/zksetting"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/version"
)

// IsWord reports whether the first four bytes of a connection are a four-letter word.
func IsWord(w string) bool {
	switch w {
	case "conf", "cons", "crst", "dirs", "dump", "envi", "gtmk", "hash", "isro", "mntr", "ruok", "srst", "srvr",
		"stat", "stmk", "wchc", "wchp", "wchs":
		return true
	case "hlth", "stck": // Kalda's own
		return true
	}
	return false
}

// allows applies the whitelist. zkServer.sh needs srvr, and read-only clients need isro, whatever it says.
func (a *Admin) allows(word string) bool {
	listed := a.config.List(zksetting.FourLetterWordCommandsWhitelist)
	if slices.Contains(listed, word) || slices.Contains(listed, "*") {
		return true
	}
	switch word {
	case "srvr":
		return true
	case "isro":
		return a.config.Bool(zksetting.ReadOnlyModeEnabled)
	case "hlth":
		return a.impliesHealth()
	}
	return false
}

// AnswerWord writes the answer to a four-letter word. rest is what the client sends after the word.
func (a *Admin) AnswerWord(word string, rest io.Reader, w io.Writer) {
	switch role := a.server.Role(); {
	case !a.allows(word):
		fmt.Fprintf(w, "%s is not executed because it is not in the whitelist.\n", word)
	case word == "ruok":
		fmt.Fprint(w, "imok")
	case word == "isro" && !role.Serving:
		fmt.Fprint(w, "null")
	case word == "isro" && role.Mode == ReadOnly:
		fmt.Fprint(w, "ro")
	case word == "isro":
		fmt.Fprint(w, "rw")
	case word == "envi":
		fmt.Fprintln(w, "Environment:")
		for _, p := range environment() {
			fmt.Fprintf(w, "%s=%s\n", p.name, p.value)
		}
	case word == "hlth":
		a.writeHealth(w)
	case word == "stck":
		obs.WriteStacks(w)
	case word == "gtmk":
		fmt.Fprint(w, a.traceMask.Load())
	case word == "stmk":
		var mask int64
		if binary.Read(rest, binary.BigEndian, &mask) == nil {
			a.traceMask.Store(mask)
			fmt.Fprint(w, mask)
		}
	case !role.Serving:
		fmt.Fprintln(w, notServing)
	default:
		a.answerWhileServing(word, &role, w)
	}
}

func (a *Admin) answerWhileServing(word string, role *Role, w io.Writer) {
	switch word {
	case "srvr", "stat":
		a.writeStatus(w, role, word == "stat")
	case "cons":
		a.writeConnections(w, true)
		fmt.Fprintln(w)
	case "crst":
		a.server.ResetConnections()
		fmt.Fprintln(w, "Connection stats reset.")
	case "srst":
		a.metrics.ResetStats()
		fmt.Fprintln(w, "Server stats reset.")
	case "conf":
		for _, p := range a.configuration(role) {
			fmt.Fprintf(w, "%s=%v\n", p.word, p.value)
		}
		if role.Mode != Standalone {
			a.writeMembership(w, role)
		}
	case "dirs":
		data, logs := a.dirSizes()
		fmt.Fprintf(w, "datadir_size: %d\nlogdir_size: %d\n", data, logs)
	case "dump":
		a.dumpSessions(w, role)
		a.dumpEphemerals(w)
		a.dumpConnections(w)
	case "wchs", "wchc", "wchp":
		a.writeWatches(word, w)
	case "hash":
		for _, d := range a.server.Digests() {
			fmt.Fprintf(w, "%x: %d\n", uint64(d.Zxid), d.Digest)
		}
	case "mntr":
		for _, f := range a.monitor(role) {
			if v, ok := f.value.(float64); ok {
				f.value = decimal(v)
			}
			fmt.Fprintf(w, "zk_%s\t%v\n", f.name, f.value)
		}
	}
}

func (a *Admin) writeStatus(w io.Writer, role *Role, clients bool) {
	fmt.Fprintf(w, "Zookeeper version: %s\n", version.ZooKeeper())
	if role.Mode == ReadOnly {
		fmt.Fprintln(w, "READ-ONLY mode; serving only read-only clients")
	}
	if clients {
		fmt.Fprintln(w, "Clients:")
		a.writeConnections(w, false)
		fmt.Fprintln(w)
	}
	st, view, latency := a.server.Stats(), a.server.View(), a.metrics.Latency.Values()
	fmt.Fprintf(w, "Latency min/avg/max: %d/%s/%d\n", latency.Min, decimal(latency.Avg()), latency.Max)
	fmt.Fprintf(w, "Received: %d\nSent: %d\n", a.metrics.Received.Load(), a.metrics.Sent.Load())
	fmt.Fprintf(w, "Connections: %d\nOutstanding: %d\n", st.Connections, st.Outstanding)
	fmt.Fprintf(w, "Zxid: %v\nMode: %s\nNode count: %d\n", view.Zxid(), role.Mode, view.NodeCount())
	if role.Mode == Leader {
		last, low, high := bufferSizes(&a.metrics.ProposalSize)
		fmt.Fprintf(w, "Proposal sizes last/min/max: %d/%d/%d\n", last, low, high)
	}
}

// decimal formats a number as Java prints one that was rounded to four places.
func decimal(f float64) string {
	text := strconv.FormatFloat(f, 'f', 4, 64)
	text = strings.TrimRight(text, "0")
	if strings.HasSuffix(text, ".") {
		text += "0"
	}
	return text
}

func (a *Admin) writeConnections(w io.Writer, long bool) {
	for _, c := range a.server.Connections() {
		fmt.Fprintf(w, " /%s[%d](queued=%d,recved=%d,sent=%d", c.Remote, c.Interest, c.Queued, c.Received, c.Sent)
		if long && c.SessionID != 0 {
			fmt.Fprintf(w, ",sid=%v,lop=%s,est=%d,to=%d,lcxid=0x%x,lzxid=%v,lresp=%d,llat=%d,minlat=%d,avglat=%d,"+
				"maxlat=%d", c.SessionID, opShort(c.LastOp), c.Established.UnixMilli(), c.Timeout,
				uint32(c.LastCxid), c.LastZxid, unixMilli(c.LastReply), c.LastLatency, c.Latency.Min,
				int64(c.Latency.Avg()), c.Latency.Max)
		}
		fmt.Fprintln(w, ")")
	}
}

func unixMilli(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

var opNames = map[jute.OpCode]string{
	jute.OpCreate: "CREA", jute.OpDelete: "DELE", jute.OpExists: "EXIS",
	jute.OpGetData: "GETD", jute.OpSetData: "SETD", jute.OpGetACL: "GETA", jute.OpSetACL: "SETA",
	jute.OpGetChildren: "GETC", jute.OpSync: "SYNC", jute.OpPing: "PING", jute.OpGetChildren2: "GETC",
	jute.OpCheck: "CHEC", jute.OpMulti: "MULT", jute.OpCreate2: "CREA", jute.OpReconfig: "RECO",
	jute.OpCheckWatches: "CHKW", jute.OpRemoveWatches: "REMW", jute.OpCreateContainer: "CREC",
	jute.OpCreateTTL: "CRTT", jute.OpMultiRead: "MLTR", jute.OpSetWatches: "SETW", jute.OpSASL: "SASL",
	jute.OpGetEphemerals: "GETE", jute.OpGetAllChildrenNumber: "GACN", jute.OpSetWatches2: "STW2",
	jute.OpAddWatch: "ADDW", jute.OpWhoAmI: "WHOM", jute.OpCreateSession: "SESS", jute.OpCloseSession: "CLOS",
	jute.OpError: "ERRO", jute.OpDeleteContainer: "DELC",
}

// opShort is a request's name where connections are listed; NA when there was none.
func opShort(op jute.OpCode) string {
	if name, ok := opNames[op]; ok {
		return name
	}
	return "NA"
}

// javaDate is the form of Java's Date.
const javaDate = "Mon Jan 02 15:04:05 MST 2006"

func (a *Admin) dumpSessions(w io.Writer, role *Role) {
	view := a.server.View()
	fmt.Fprintln(w, "SessionTracker dump:")
	if !role.tracksSessions() {
		fmt.Fprintf(w, "Global Sessions(%d):\n", view.SessionCount())
		for id, timeout := range view.Sessions() {
			fmt.Fprintf(w, "%v\t%dms\n", id, timeout)
		}
		return
	}
	buckets := a.server.SessionBuckets()
	fmt.Fprintf(w, "Session Sets (%d)/(%d):\n", len(buckets), view.SessionCount())
	for _, b := range buckets {
		fmt.Fprintf(w, "%d expire at %s:\n", len(b.Sessions), b.At.Format(javaDate))
		for _, id := range b.Sessions {
			fmt.Fprintf(w, "\t%v\n", id)
		}
	}
}

func (a *Admin) dumpEphemerals(w io.Writer) {
	owners := maps.Collect(a.server.View().EphemeralOwners())
	fmt.Fprintf(w, "ephemeral nodes dump:\nSessions with Ephemerals (%d):\n", len(owners))
	for _, id := range slices.Sorted(maps.Keys(owners)) {
		fmt.Fprintf(w, "%v:\n", id)
		for _, path := range owners[id] {
			fmt.Fprintf(w, "\t%s\n", path)
		}
	}
}

// dumpConnections groups the connections by expiry time, in Apache's steps.
func (a *Admin) dumpConnections(w io.Writer) {
	const step = 10 * time.Second
	conns := a.server.Connections()
	buckets := map[int64][]ConnStats{}
	for _, c := range conns {
		at := c.Expires.Truncate(step).Add(step).Unix()
		buckets[at] = append(buckets[at], c)
	}
	fmt.Fprintf(w, "Connections dump:\nConnections Sets (%d)/(%d):\n", len(buckets), len(conns))
	for _, at := range slices.Sorted(maps.Keys(buckets)) {
		fmt.Fprintf(w, "%d expire at %s:\n", len(buckets[at]), time.Unix(at, 0).Format(javaDate))
		for _, c := range buckets[at] {
			fmt.Fprintf(w, "\tip: /%s sessionId: %v\n", c.Remote, c.SessionID)
		}
	}
}

// watchesByPath yields the watched paths in order, each with the sessions that watch it.
func (a *Admin) watchesByPath(yield func(string, []jute.SessionID) bool) {
	sessions := map[string][]jute.SessionID{}
	for _, watcher := range a.server.WatchesBySession() {
		for _, path := range watcher.Paths {
			sessions[path] = append(sessions[path], watcher.Session)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(sessions)) {
		if !yield(path, sessions[path]) {
			return
		}
	}
}

func (a *Admin) writeWatches(word string, w io.Writer) {
	switch word {
	case "wchs":
		conns, paths, watches := a.server.WatchSummary()
		fmt.Fprintf(w, "%d connections watching %d paths\nTotal watches:%d\n", conns, paths, watches)
	case "wchc":
		for _, p := range a.server.WatchesBySession() {
			fmt.Fprintf(w, "%v\n", p.Session)
			for _, path := range p.Paths {
				fmt.Fprintf(w, "\t%s\n", path)
			}
		}
		fmt.Fprintln(w)
	case "wchp":
		for path, sessions := range a.watchesByPath {
			fmt.Fprintln(w, path)
			for _, id := range sessions {
				fmt.Fprintf(w, "\t%v\n", id)
			}
		}
		fmt.Fprintln(w)
	}
}

// confEntry is a setting under the names that conf and the commands over HTTP have for it.
type confEntry struct {
	word, key string
	value     any
}

func (a *Admin) configuration(role *Role) []confEntry {
	z := a.config
	data, logs := a.dirSizes()
	stats := a.server.Stats()
	return []confEntry{
		{"clientPort", "client_port", stats.ClientPort},
		{"secureClientPort", "", stats.SecurePort},
		{"dataDir", "data_dir", printable.RedactURLs(z.DataDir) + "/version-2"},
		{"dataDirSize", "", data},
		{"dataLogDir", "data_log_dir", printable.RedactURLs(z.DataLogDir) + "/version-2"},
		{"dataLogSize", "", logs},
		{"tickTime", "tick_time", z.TickTime},
		{"maxClientCnxns", "max_client_cnxns", z.Int(zksetting.MaxClientCnxns)},
		{"minSessionTimeout", "min_session_timeout", z.MinSessionTimeout},
		{"maxSessionTimeout", "max_session_timeout", z.MaxSessionTimeout},
		{"clientPortListenBacklog", "client_port_listen_backlog", z.Int(zksetting.ClientPortListenBacklog)},
		{"serverId", "server_id", role.ID},
	}
}

func (a *Admin) dirSizes() (data, logs int64) {
	data, logs, err := a.server.DirSizes()
	if err != nil {
		a.log.Warn("cannot measure the data directories", "error", err)
	}
	return data, logs
}
