package actions

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/access"
)

// NonceField is the field of a form that holds a random text, which is new each time that the form is shown.
const NonceField = "nonce"

const (
	maxReceipts = 256     // forms that a node remembers
	maxReason   = 2 << 10 // bytes of a remembered or logged error
)

// Outcome is what an action has done.
type Outcome struct {
	Message string // for the user
	Next    string // the page that shows the result, relative to the console's root
	Details []any  // keys and values for the log; never the contents of a record

	Receipt  string // set by Once, for Guard.Message
	Repeated bool   // set by Once if the form had been submitted before
}

type receipt struct {
	id   string
	done chan struct{}
	// These are set before done is closed.
	message, next string
	err           error
}

// Once runs act for a parsed form, unless the user has already submitted just this form. A reload or a
// double click gets the first result again, even if that was an error, because a write that has timed out may
// have succeeded. Nodes do not share receipts, so another node behind a load balancer would act again.
func (g *Guard) Once(r *http.Request, user *access.User, act func() (Outcome, error)) (Outcome, error) {
	if r.PostForm.Get(NonceField) == "" {
		return Outcome{}, invalid("The form lacks the field %s.", NonceField)
	}
	digest := sha256.New()
	fmt.Fprintf(digest, "%q %q %s", user.Name, r.URL.RequestURI(), r.PostForm.Encode())
	first, isNew := g.receiptFor(hex.EncodeToString(digest.Sum(nil)[:12]))
	if !isNew {
		<-first.done // at most for Timeout
		return Outcome{Message: first.message, Next: first.next, Receipt: first.id, Repeated: true}, first.err
	}
	defer close(first.done)
	outcome, err := act()
	first.message, first.next, first.err = outcome.Message, outcome.Next, nil
	if err != nil {
		refusal := access.RefusalOf(err)
		first.err = &access.Refusal{Status: refusal.Status, Reason: shorten(refusal.Reason)}
	}
	outcome.Receipt = first.id
	return outcome, err
}

func shorten(s string) string { return strings.Clone(s[:min(len(s), maxReason)]) }

func (g *Guard) receiptFor(id string) (_ *receipt, isNew bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if known := g.find(id); known != nil {
		return known, false
	}
	if len(g.receipts) == maxReceipts {
		g.receipts = slices.Delete(g.receipts, 0, 1)
	}
	added := &receipt{id: id, done: make(chan struct{}), err: errNoAnswer}
	g.receipts = append(g.receipts, added)
	return added, true
}

// find returns a receipt, or nil. The caller holds mu.
func (g *Guard) find(id string) *receipt {
	for _, r := range g.receipts {
		if r.id == id {
			return r
		}
	}
	return nil
}

// Message returns the message of a finished action, or "". So a link cannot make a page claim an action.
func (g *Guard) Message(receipt string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if r := g.find(receipt); r != nil {
		select {
		case <-r.done:
			return r.message
		default:
		}
	}
	return ""
}
