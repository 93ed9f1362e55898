package meta

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// SCRAM mechanisms, as records and requests number them.
const (
	ScramSHA256 int8 = 1
	ScramSHA512 int8 = 2
)

// Bounds of a credential's iterations.
const (
	MinScramIterations = 4096
	MaxScramIterations = 16384
)

// ScramUpsertion sets a credential. Clients send the salted password, never the password.
type ScramUpsertion struct {
	User           string
	Mechanism      int8
	Iterations     int32
	Salt           []byte
	SaltedPassword []byte
}

// ScramDeletion removes a credential.
type ScramDeletion struct {
	User      string
	Mechanism int8
}

// ScramResult is the outcome of the change of one user's credential.
type ScramResult struct {
	User string
	Failure
}

// scramPlan collects the results of one request, which may alter each user's credentials only once. A user's
// first error stands.
type scramPlan struct {
	p           *Planner
	o           *planOutput
	resultIndex map[string]int
	results     []ScramResult
}

// AlterScram plans changes of SCRAM credentials, with the deletions first. There is one result for each user.
func (p *Planner) AlterScram(
	set []ScramUpsertion, remove []ScramDeletion,
) (recs [][]byte, results []ScramResult) {
	s := &scramPlan{p: p, o: p.newOutput(), resultIndex: map[string]int{}}
	planned := map[string]record.Metadata{}
	for _, d := range remove {
		if s.addResult(d.User, s.checkDeletion(d)) {
			planned[d.User] = &record.RemoveUserScram{Name: d.User, Mechanism: d.Mechanism}
		}
	}
	for i := range set {
		u := &set[i]
		if s.addResult(u.User, checkUpsertion(u)) {
			planned[u.User] = u.record()
		}
	}
	for _, r := range s.results {
		if r.OK() {
			s.o.add(planned[r.User])
		}
	}
	return s.o.recs, s.results
}

// addResult records the outcome f for a user, and reports whether it is the user's first change and is valid.
// A second change makes the first one fail.
func (s *scramPlan) addResult(user string, f Failure) bool {
	n, twice := s.resultIndex[user]
	if !twice {
		s.resultIndex[user] = len(s.results)
		s.results = append(s.results, ScramResult{user, f})
		return f.OK()
	}
	if r := &s.results[n]; r.OK() {
		r.Failure = failf(kerr.DuplicateResource, "A user credential cannot be altered twice in the same request")
	}
	return false
}

func checkScram(user string, mechanism int8) Failure {
	switch {
	case user == "":
		return failf(kerr.UnacceptableCredential, "Username must not be empty")
	case mechanism != ScramSHA256 && mechanism != ScramSHA512:
		return failf(kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	}
	return Failure{}
}

func (s *scramPlan) checkDeletion(d ScramDeletion) Failure {
	f := checkScram(d.User, d.Mechanism)
	if f.OK() && s.p.Image.ScramCredential(d.User, d.Mechanism) == nil {
		return failf(kerr.ResourceNotFound, "Attempt to delete a user credential that does not exist")
	}
	return f
}

func checkUpsertion(u *ScramUpsertion) Failure {
	f := checkScram(u.User, u.Mechanism)
	switch {
	case !f.OK():
	case u.Iterations < MinScramIterations:
		return failf(kerr.UnacceptableCredential, "Too few iterations")
	case u.Iterations > MaxScramIterations:
		return failf(kerr.UnacceptableCredential, "Too many iterations")
	case len(u.SaltedPassword) == 0:
		return failf(kerr.UnacceptableCredential, "The salted password must not be empty")
	}
	return f
}

func (u *ScramUpsertion) record() *record.UserScramCredential {
	stored, server := ScramKeys(u.Mechanism, u.SaltedPassword)
	return &record.UserScramCredential{
		Name: u.User, Mechanism: u.Mechanism, Salt: u.Salt, StoredKey: stored, ServerKey: server,
		Iterations: u.Iterations,
	}
}

// ScramKeys derives what a server keeps from a salted password (RFC 5802 section 3).
func ScramKeys(mechanism int8, salted []byte) (stored, server []byte) {
	newHash := sha256.New
	if mechanism == ScramSHA512 {
		newHash = sha512.New
	}
	sign := func(text string) []byte {
		m := hmac.New(newHash, salted)
		m.Write([]byte(text))
		return m.Sum(nil)
	}
	h := newHash()
	h.Write(sign("Client Key"))
	return h.Sum(nil), sign("Server Key")
}
