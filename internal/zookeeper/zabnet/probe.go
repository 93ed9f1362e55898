package zabnet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/reach"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/platform"
	"github.com/kalda/kalda/internal/zookeeper/security"
)

// probeTimeout bounds a probe that the receiver answers by itself.
const probeTimeout = 3 * time.Second

// AskToCallBack asks a member whether it can reach this server's election port. The election's own
// connections cannot tell, because only the server with the larger id opens one.
func (p *Peers) AskToCallBack(ctx context.Context, id int64) reach.Answer {
	// A plain probe comes first. A link that is too slow for it thus counts as a peer that is down.
	failure, err := p.probe(ctx, id, jute.Probe{Server: id}, probeTimeout)
	if err == nil && failure != "" {
		return reach.Answer{Outcome: reach.Silent, Cause: failure}
	}
	if err == nil {
		failure, err = p.probe(ctx, id, jute.Probe{Server: p.cfg.ID, CallBack: true}, 3*probeTimeout)
	}
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, platform.ErrConnReset):
		return reach.Answer{Outcome: reach.Absent, Cause: "it hung up, as Apache ZooKeeper and older Kalda do"}
	case err != nil:
		return reach.Answer{Outcome: reach.Absent, Cause: err.Error()}
	case failure != "":
		return reach.Answer{Outcome: reach.Unreached, Cause: failure}
	}
	return reach.Answer{Outcome: reach.Reached}
}

// probe dials only the addresses in a server's configuration line, never those that it has announced.
func (p *Peers) probe(
	ctx context.Context, to int64, question jute.Probe, timeout time.Duration,
) (failure string, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	addrs := p.server(to).ElectionAddrs()
	c, err := p.dial(ctx, addrs, []byte(jute.ProbeHello))
	if err == nil {
		defer closeWith(ctx, c)()
		_, _ = c.Write(question.Append(nil)) // The read tells more about a failure.
		failure, err = jute.ReadProbeReply(c)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", strings.Join(addrs, ", "), cmp.Or(ctx.Err(), err))
	}
	return failure, nil
}

// serveProbe answers on a connection that begins with jute.ProbeHello.
func (p *Peers) serveProbe(c *security.PeekConn) {
	c.Buffered = c.Buffered[len(jute.ProbeHello):]
	if !p.authenticate(c) {
		return
	}
	question, err := jute.ReadProbe(c)
	if err != nil {
		return
	}
	var failure string
	switch {
	case question.CallBack:
		failure, err = p.probe(p.ctx, question.Server, jute.Probe{Server: question.Server}, probeTimeout)
		if err != nil {
			failure = err.Error()
		}
	case question.Server != p.cfg.ID:
		failure = fmt.Sprintf("server %d answers at the address of server %d", p.cfg.ID, question.Server)
	}
	_ = c.SetDeadline(time.Now().Add(probeTimeout))
	_, _ = c.Write(jute.AppendProbeReply(nil, failure))
}
