package admin

import (
	"fmt"
	"io"

	"github.com/kalda/kalda/internal/config/zksetting"
)

// Health answers Kalda's word hlth, with which the doctor and other nodes ask a server about itself.
type Health struct {
	Public bool // The server authenticates no client, so the word is allowed unless a whitelist is set.
	Write  func(w io.Writer, withPaths bool)
}

// SetHealth makes the server answer hlth.
func (a *Admin) SetHealth(h *Health) { a.health.Store(h) }

// AnswersHealth reports whether hlth is allowed.
func (a *Admin) AnswersHealth() bool { return a.allows("hlth") }

// impliesHealth reports whether hlth is allowed although the whitelist does not name it. Among Apache's
// words, mntr tells a server's state, and conf its paths and members, so it takes both.
//
// Without a whitelist, a public server answers too, since anybody can read its members in /zookeeper/config.
// That answer has no paths.
func (a *Admin) impliesHealth() bool {
	if a.config.IsSet(zksetting.FourLetterWordCommandsWhitelist) {
		return a.allows("mntr") && a.allows("conf")
	}
	h := a.health.Load()
	return h != nil && h.Public
}

func (a *Admin) writeHealth(w io.Writer) {
	if h := a.health.Load(); h != nil {
		h.Write(w, a.config.IsSet(zksetting.FourLetterWordCommandsWhitelist))
	} else {
		fmt.Fprintln(w, "{}")
	}
}
