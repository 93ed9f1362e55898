package main

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// exchange is one request and the two nodes' replies, in symbols.
type exchange struct {
	request kmsg.Request
	replies [2]kmsg.Response // nil while the request is parked, or if the node closed the connection
	waiting [2]*parkedCall
}

// parkedCall is a request that has a connection to itself, because its reply may depend on later requests.
type parkedCall struct {
	conn *connection
	done chan struct{} // closed once the fields below are set
	resp kmsg.Response
	err  error
}

func (x *exchange) name() string { return kmsg.NameForKey(x.request.Key()) }

func (x *exchange) String() string {
	return fmt.Sprintf("%s v%d %s", x.name(), x.request.GetVersion(), render(reflect.ValueOf(x.request), false))
}

func (x *exchange) reply(node int) string {
	switch {
	case x.waiting[node] != nil:
		return "parked"
	case x.replies[node] == nil:
		return errClosed.Error()
	}
	return render(reflect.ValueOf(x.replies[node]), true)
}

func (x *exchange) agrees() bool { return x.reply(apache) == x.reply(kalda) }

// has reports whether a node's reply contains the error code.
func (x *exchange) has(node int, code kerr.Code) bool {
	return x.replies[node] != nil && slices.Contains(codesOf(x.replies[node]), code)
}

// askBoth sends the requests to both nodes and reads their replies.
func (e *episode) askBoth(requests ...kmsg.Request) ([]*exchange, error) {
	exchanges := make([]*exchange, len(requests))
	for i, req := range requests {
		exchanges[i] = &exchange{request: req}
	}
	var conns [2]*connection
	for node := range conns {
		var err error
		if conns[node], err = e.send(node, clientID, requests...); err != nil {
			return nil, err
		}
	}
	return exchanges, errors.Join(e.receive(apache, conns[apache], exchanges), e.receive(kalda, conns[kalda], exchanges))
}

func (e *episode) send(node int, client string, requests ...kmsg.Request) (*connection, error) {
	conn, err := e.nodes[node].take()
	if err != nil {
		return nil, err
	}
	translated := make([]kmsg.Request, len(requests))
	for i, req := range requests {
		translated[i] = e.symbols[node].toNode(req)
	}
	return conn, conn.send(client, translated...)
}

func (e *episode) receive(node int, conn *connection, exchanges []*exchange) error {
	for _, x := range exchanges {
		resp, err := conn.receive(x.request)
		if err == nil && awaitsProducerIDs(resp) {
			err = askUntil(e.nodes[node], "producer ids", e.symbols[node].toNode(x.request), func(r kmsg.Response) bool {
				resp = r
				return !awaitsProducerIDs(r)
			})
		}
		if err != nil {
			conn.Close()
			if errors.Is(err, errClosed) && len(exchanges) == 1 {
				return nil
			}
			return fmt.Errorf("%s at %s: %w", x, nodeNames[node], err)
		}
		e.accept(node, x, resp)
	}
	e.nodes[node].release(conn)
	return nil
}

// awaitsProducerIDs reports whether the node is fetching its next block of producer ids, which all episodes share.
func awaitsProducerIDs(resp kmsg.Response) bool {
	r, ok := resp.(*kmsg.InitProducerIDResponse)
	return ok && kerr.Code(r.ErrorCode) == kerr.CoordinatorLoadInProgress
}

// accept stores a reply, without the groups and transactions of other episodes.
func (e *episode) accept(node int, x *exchange, resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.ListGroupsResponse:
		r.Groups = slices.DeleteFunc(r.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return g.Group != e.group.id })
	case *kmsg.ListTransactionsResponse:
		r.TransactionStates = slices.DeleteFunc(r.TransactionStates,
			func(t kmsg.ListTransactionsResponseTransactionState) bool {
				return !strings.HasPrefix(t.TransactionalID, e.prefix)
			})
	}
	e.symbols[node].fromNode(resp)
	x.replies[node] = resp
}

// park sends a JoinGroup or SyncGroup to both nodes without waiting for the replies.
func (e *episode) park(req kmsg.Request) (*exchange, error) {
	x := &exchange{request: req}
	e.group.parked = append(e.group.parked, x)
	for node := range x.waiting {
		// A classic member's id starts with its client id, so this makes the ids sort alike on both nodes.
		conn, err := e.send(node, fmt.Sprintf("k%03d", e.steps), req)
		if err != nil {
			return nil, err
		}
		if err := conn.SetDeadline(time.Time{}); err != nil {
			return nil, err
		}
		call := &parkedCall{conn: conn, done: make(chan struct{})}
		x.waiting[node] = call
		go func() {
			defer close(call.done)
			call.resp, call.err = conn.receive(req)
		}()
	}
	return x, nil
}

// collect stores the replies that have arrived for a parked request.
func (e *episode) collect(x *exchange) error {
	for node, call := range x.waiting {
		if call == nil {
			continue
		}
		select {
		case <-call.done:
		default:
			continue
		}
		x.waiting[node] = nil
		if call.err == nil {
			e.nodes[node].release(call.conn)
			e.accept(node, x, call.resp)
		} else if call.conn.Close(); !errors.Is(call.err, errClosed) {
			return fmt.Errorf("%s at %s: %w", x, nodeNames[node], call.err)
		}
	}
	return nil
}

// hangUp gives up on the replies that have not arrived.
func (x *exchange) hangUp() {
	for node, call := range x.waiting {
		if call != nil {
			call.conn.Close()
			x.waiting[node] = nil
		}
	}
}
