package healthquery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/reach"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
)

// CallBackTimeout bounds the calls that answer a CallBack. The node that asks has the same time to connect,
// so a link that is too slow counts as a peer that does not answer, for which the wait is bounded.
const CallBackTimeout = 3 * time.Second

// CallBack asks a node to call another one in the given roles. It holds no address: the node dials only what
// its own configuration and metadata say.
type CallBack struct {
	Node          meta.NodeID
	Broker, Voter bool
	Epoch         int32 // of the quorum, as the voter knows it
}

// CalledBack answers a CallBack.
type CalledBack struct {
	Failure string `json:",omitempty"` // empty if the node was reached
}

// Listener is where a node takes the calls of other nodes.
type Listener struct {
	Network    transport.Network // with the caller's TLS and SASL settings
	ClusterID  string
	Node       meta.NodeID
	Addr       string
	Controller bool // It is a controller listener.
}

func (l Listener) newLinks() *Links {
	return NewLinks(l.Network, l.ClusterID, 2*CallBackTimeout)
}

// Call opens a new connection, logs in, and checks that the right node answers.
func (l Listener) Call(ctx context.Context) error {
	links := l.newLinks()
	defer links.Close()
	return l.connect(ctx, links)
}

func (l Listener) connect(ctx context.Context, links *Links) error {
	ctx, cancel := context.WithTimeout(ctx, CallBackTimeout)
	defer cancel()
	if _, err := links.To(l.Node, l.Addr).Request(ctx, kmsg.NewPtrApiVersionsRequest()); err != nil {
		return fmt.Errorf("%s: %s", l.Addr, reason(err))
	}
	return nil
}

// AskToCallBack sends a CallBack. ifUnanswered is the outcome for a node that does not answer.
func (l Listener) AskToCallBack(ctx context.Context, c CallBack, ifUnanswered reach.Outcome) reach.Answer {
	links := l.newLinks()
	defer links.Close()
	err := l.connect(ctx, links)
	if err != nil {
		return reach.Answer{Outcome: ifUnanswered, Cause: err.Error()}
	}
	var a Answer
	if l.Controller {
		a, err = askController(ctx, links.To(l.Node, l.Addr), Question{CallBack: &c})
	} else {
		a, _, err = Ask(ctx, links.To(l.Node, l.Addr), Question{CallBack: &c})
	}
	refused := errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, peer.ErrUnsupportedVersion)
	switch {
	case err != nil && !refused:
		return reach.Answer{Outcome: ifUnanswered, Cause: l.Addr + ": " + reason(err)}
	case a.CalledBack == nil:
		return reach.Answer{
			Outcome: reach.Unsupported,
			Cause:   "it runs Apache Kafka or an older Kalda, or this node may not describe the cluster",
		}
	case a.CalledBack.Failure != "":
		return reach.Answer{Outcome: reach.Unreached, Cause: a.CalledBack.Failure}
	}
	return reach.Answer{Outcome: reach.Reached}
}
