package raft

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/peer"
)

// Members replicate with KRaft's requests. The calls that KRaft lacks travel as JSON in an Envelope request.
// Members of different releases exchange these messages, so fields may be added but not changed.

// maxFrameBytes bounds a request, and the response to one command. It fits the largest command in base64.
const maxFrameBytes = 2 * MaxCommandSize

type operation string

const (
	opIdentify    operation = "identify"
	opPropose     operation = "propose"
	opRead        operation = "read"
	opAddVoter    operation = "addVoter"
	opRemoveVoter operation = "removeVoter"
	opTransfer    operation = "transfer"
	opProgress    operation = "progress"
	opDrop        operation = "drop" // ends or refuses the calls that the sender has abandoned

	opProposeBatch operation = "proposeBatch" // 0.5.0 and earlier reject it

	// Only outside clients send these. They also send opPropose and opDrop.
	opTerm   operation = "term"
	opQuery  operation = "query"
	opHandle operation = "handle"
)

// isChange reports whether the order of such calls matters.
func (op operation) isChange() bool { return op != opRead && op != opProgress && op != opDrop }

type request struct {
	Op        operation `json:"op"`
	ClusterID string    `json:"clusterId,omitempty"`
	Command   []byte    `json:"command,omitempty"`
	Peer      Peer      `json:"peer,omitzero"`

	Caller *introduction `json:"caller,omitempty"` // with opIdentify

	Commands [][]byte `json:"commands,omitempty"` // with opProposeBatch

	ID        callID   `json:"id,omitempty"`        // of a change
	Term      int32    `json:"term,omitempty"`      // with ID: the only term in which the change may run
	Abandoned []callID `json:"abandoned,omitempty"` // with opDrop

	// Client takes the place of ClusterID in the request of an outside client. So a member of release 0.5.0 or
	// earlier refuses that request.
	Client *outsideClient `json:"client,omitempty"`
}

type outsideClient struct {
	Cluster string `json:"cluster,omitempty"` // ClientConfig.Cluster
}

type response struct {
	Outcome      outcome       `json:"outcome"`
	Reason       string        `json:"reason,omitempty"`
	Result       []byte        `json:"result,omitempty"`
	ReadOffset   int64         `json:"readOffset,omitempty"` // a read must see the log below it
	Introduction *introduction `json:"introduction,omitempty"`
	Progress     []Progress    `json:"progress,omitempty"`
	Term         int32         `json:"term,omitempty"` // for opTerm
	// NotLeader says that the sender should dial again: the leader's name may have led to another node.
	NotLeader bool `json:"notLeader,omitempty"`

	Batch []response `json:"batch,omitempty"` // the outcome of each command of an opProposeBatch
}

func (n *Node) newClient(addr string) *peer.Client {
	return peer.New(peer.Config{
		Addr: peer.FixedAddr(addr), Network: n.network, MaxResponseBytes: maxBatchCommands * maxFrameBytes,
		MaxBackoff: n.cfg.ElectionTimeout / 20, DiscardUnsent: true,
	})
}

// exchange sends a request at most once.
func exchange(ctx context.Context, client *peer.Client, req request) (resp response) {
	data, err := json.Marshal(&req)
	if err == nil {
		// Connecting first tells a request that never left from one whose answer was lost.
		_, err = client.Version(ctx, kmsg.Envelope, 0)
	}
	if err != nil {
		return failure(retriable, "%s", describeCallError(err))
	}
	answer, err := client.Call(ctx, &kmsg.EnvelopeRequest{RequestData: data})
	if err == nil {
		err = json.Unmarshal(answer.(*kmsg.EnvelopeResponse).ResponseData, &resp)
	}
	if err != nil {
		return failure(unknown, "the request was sent, and no answer came (%s)", describeCallError(err))
	}
	if resp.NotLeader {
		client.Redial()
	}
	return resp
}

// describeCallError returns the text of an error from peer.Client without the name of the Kafka request that
// carried the call, which means nothing to a user of this package.
func describeCallError(err error) string {
	return strings.Replace(err.Error(), "Envelope to ", "call to ", 1)
}
