package certs

import (
	"crypto/x509"
	"errors"
	"slices"
	"time"
)

// SetUse says how the certificates are used, so that a reload can refuse those that peers would refuse. use
// is called at each reload, because a node gains and loses peers.
func (p *Provider) SetUse(use func() Use) { p.use.Store(&use) }

// CheckSuccessor fails if peers that accept p's certificates would refuse those of next.
func (p *Provider) CheckSuccessor(next *Provider) error {
	return p.checkSuccessor(next.current.Load(), next.currentUse())
}

func (p *Provider) currentUse() Use {
	if use := p.use.Load(); use != nil {
		return (*use)()
	}
	return Use{}
}

// checkSuccessor counts only the kinds of faults that the stores in use do not have. The inspection assumes
// that peers have this node's settings, and a fault in stores that work shows that they do not.
func (p *Provider) checkSuccessor(next *material, use Use) error {
	old := p.current.Load()
	isValid := old != nil && old.checkValidity() == nil
	if !isValid {
		return nil // An expired certificate is not worth keeping.
	}
	known := old.faults(p.currentUse())
	for _, fault := range next.faults(use) {
		if !slices.ContainsFunc(known, func(k Problem) bool { return k.kind == fault.kind }) {
			return errors.New("peers would refuse the new key store or trust store: " + fault.What)
		}
	}
	return nil
}

// faults returns the fatal problems of the certificates that handshakes prefer. What clients other than nodes
// trust is unknown, so for them only the dates and the usage count.
func (m *material) faults(use Use) []Problem {
	if len(m.pairs) == 0 {
		return nil
	}
	in := &inspection{material: m, use: use, now: time.Now()}
	in.check(slices.Concat(m.pairs[:1], m.clientPairs[:1]))
	return slices.DeleteFunc(in.problems, func(p Problem) bool {
		return !p.Fatal || p.kind == faultTrust && !use.BetweenNodes
	})
}

// keepKeys applies the trust store of a refused load, if it works with the keys in use. So a bad renewal does
// not delay the removal of an authority. The caller holds mu.
func (p *Provider) keepKeys(refused *material) {
	old, mixed := p.current.Load(), *refused
	mixed.options, mixed.files = old.options, old.files // The files still count as changed.
	mixed.pairs, mixed.clientPairs = old.pairs, old.clientPairs
	mixed.server = refused.server.Clone()
	mixed.server.Certificates = old.pairs
	if p.checkSuccessor(&mixed, p.currentUse()) == nil {
		p.current.Store(&mixed)
	}
}

// ReloadError returns why the stores' files are not in use, or nil. A restart would have to use them.
//
// It looks at the files even if a handshake has just done so. Otherwise a report that follows a renewal could
// show the old file for one listener and the new one for another. Only a refused reload, which may ask the
// peers, waits for its next turn. So a report can still lag by a second after a refusal, or after a change
// during a look.
func (p *Provider) ReloadError() error {
	if p.reloadErr.Load() == nil {
		p.gate.makeDue()
	}
	p.refresh()
	p.gate.awaitEnd()
	if err := p.reloadErr.Load(); err != nil {
		return *err
	}
	return nil
}

// Authorities returns the issuers of the certificates in use, and the certificates of the trust store.
func (p *Provider) Authorities() []*x509.Certificate {
	m := p.refresh()
	all := slices.Clone(m.watchedAnchors())
	for i := range m.pairs {
		all = append(all, m.issuers(m.pairs[i].Certificate)...)
	}
	return all
}

// ChainExpiry returns when the certificate in use, or one of its issuers, expires. p must have a key store.
func (p *Provider) ChainExpiry() time.Time {
	m := p.refresh()
	first := m.pairs[0].Leaf.NotAfter
	for _, c := range m.issuers(m.pairs[0].Certificate) {
		if c.NotAfter.Before(first) {
			first = c.NotAfter
		}
	}
	return first
}

// issuers returns the rest of a chain, and the trusted certificate that has signed its end.
func (m *material) issuers(encoded [][]byte) []*x509.Certificate {
	chain, _ := parseCertificates(encoded)
	if len(chain) == 0 {
		return nil
	}
	if m.anchors != nil {
		if root := findIssuer(chain[len(chain)-1], m.anchors.certs); root != nil {
			chain = append(chain, root)
		}
	}
	return chain[1:]
}
