package certs

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"
)

// A node's own files cannot show whether its peers trust a new authority. So before a reload switches to a
// certificate from another issuer, the node presents it to the peers in an ordinary handshake.
//
// Meanwhile the node keeps its key, and trusts both the old and the new authorities. So if all nodes get a
// new key and a new trust store at once, each accepts the others' new certificates, and they all switch.

const (
	maxAskedPeers = 16
	askTimeout    = time.Second // One handshake waits for the answers.
)

// needsPeers reports whether the peers must be asked before next replaces m. They can answer only on a
// listener that asks for client certificates.
func (m *material) needsPeers(next *material, use Use) bool {
	canAsk := use.BetweenNodes && use.Peers != nil && next.options.ClientAuth != ClientAuthNone
	if !canAsk || m == nil || len(m.pairs) == 0 || len(next.pairs) == 0 || m.checkValidity() != nil {
		return false
	}
	old, renewed := m.clientPairs[0].Leaf, next.clientPairs[0].Leaf
	if selfIssued(renewed) {
		return !renewed.Equal(old)
	}
	sameName := bytes.Equal(old.RawIssuer, renewed.RawIssuer)
	return !sameName || !bytes.Equal(old.AuthorityKeyId, renewed.AuthorityKeyId)
}

// CheckWithPeers asks the peers about next, which is to replace p, as a reload of p's own files would.
func (p *Provider) CheckWithPeers(next *Provider) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.checkWithPeers(next.current.Load(), next.currentUse())
}

// checkWithPeers fails unless a peer accepts the certificate of next, and none refuses it. The caller holds
// mu.
func (p *Provider) checkWithPeers(next *material, use Use) error {
	old := p.current.Load()
	if !old.needsPeers(next, use) {
		return nil
	}
	peers := use.Peers()
	if len(peers) == 0 {
		return nil
	}
	peers = peers[:min(len(peers), maxAskedPeers)]
	p.keepKeys(next.alsoTrusting(old))
	p.gate.release() // The peers may be asking this node at the same time.
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	answers := make(chan error, len(peers))
	for _, addr := range peers {
		go func() { answers <- next.present(ctx, use, addr) }()
	}
	result := errors.New("the new certificate has another issuer, and no peer has confirmed that it trusts it")
	for range peers {
		err := <-answers
		if errors.Is(err, io.EOF) {
			result = nil
		} else if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" {
			return fmt.Errorf("peers would refuse the new certificate: add its issuer %s to every node's trust store",
				next.clientPairs[0].Leaf.Issuer)
		}
	}
	return result
}

// present shows the client certificate to a peer, and hangs up. It returns io.EOF if the peer hangs up too,
// without an alert. Nothing is sent that would need the peer's own certificate to be verified.
func (m *material) present(ctx context.Context, use Use, addr string) error {
	socket, err := use.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
	config := m.clientPolicy.clientConfig()
	config.ServerName, _, _ = net.SplitHostPort(addr)
	config.InsecureSkipVerify = true
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &m.clientPairs[0], nil
	}
	conn := tls.Client(socket, config)
	if err := conn.HandshakeContext(ctx); errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	} else if err != nil {
		return err
	}
	_ = conn.CloseWrite() // In TLS 1.3, a refusal comes after the client's side of the handshake.
	_, err = conn.Read(make([]byte, 1))
	return err
}

// alsoTrusting returns m with the authorities of old as well, unless m's own accept old's certificate.
func (m *material) alsoTrusting(old *material) *material {
	if m.anchors == nil || old.anchors == nil || m.trusts(old) == nil {
		return m
	}
	trusted := slices.Clone(m.anchors.certs)
	for _, c := range old.anchors.certs {
		if !m.anchors.contains(c) {
			trusted = append(trusted, c)
		}
	}
	both := *m
	both.anchors = newAnchors(trusted)
	both.server = m.server.Clone()
	both.server.ClientCAs, both.server.VerifyConnection = both.anchors.subjects, both.verifyClient
	return &both
}
