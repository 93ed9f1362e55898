package balancer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/balance"
)

// AnyBroker lets an Admin choose the broker.
const AnyBroker int32 = -1

// Admin sends a request to a broker, at the highest version that both sides know. It is called concurrently.
type Admin func(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)

const (
	roundInterval  = time.Second
	requestTimeout = 15 * time.Second
	// outageTimeout is how long rounds may fail in a row. It covers a controller's failover.
	outageTimeout = 2 * time.Minute
)

// Events tells the caller what a run does. Both functions are required.
type Events struct {
	Progress func(balance.Status)
	Notice   func(string)
}

// Balancer works on one cluster. It is for one goroutine.
type Balancer struct {
	admin  Admin
	events Events
	owner  balance.Owner
	// uncleanDefault is ServiceConfig.UncleanDefault, or nil in a command.
	uncleanDefault func() bool
	// starting is called directly before a move is requested.
	starting func(*balance.Move)
	// reader is asked for all metadata while it answers, so that successive views do not go back in time.
	// A failed round resets it to AnyBroker, except after a rateError.
	reader int32
	// lastReader is the latest choice of reader. The next is the broker after it, because one that has stopped
	// applying metadata still answers reads, and only lets changes time out.
	lastReader int32
	// controller takes the requests for the controller. In KRaft mode any broker forwards them.
	controller int32
	// silentSince is when the reader last listed no silent broker as running, or was last checked.
	silentSince time.Time
	// viaReader makes the reader take the place of the controller that the brokers name. See roundFailed.
	viaReader bool
	// known is what brokers said when they last answered, for the racks and cordons of those that are down.
	known map[int32]balance.Broker
	// unlisted are the topics of which a broker had a log while the metadata omitted them. They are kept until
	// checkAllTopicsAreVisible has asked for them, because that broker may stop meanwhile.
	unlisted map[string]bool
	// refused are the latest refusals of topics' throttles, which have been reported.
	refused map[string]error
}

// New returns a Balancer. It sends nothing yet.
func New(admin Admin, events Events) *Balancer {
	return &Balancer{
		admin: admin, events: events, reader: AnyBroker, lastReader: AnyBroker,
		known: map[int32]balance.Broker{}, unlisted: map[string]bool{}, starting: func(*balance.Move) {},
	}
}

// View is one reading of the cluster.
type View struct {
	balance.Cluster
	// Warnings name what could not be read, and what a plan therefore ignores.
	Warnings []string

	readAt      time.Time       // when the brokers were asked for their sizes
	registered  map[int32]bool  // by id, whether the controller counts the broker as running
	listsFenced bool            // registered includes stopped brokers (from Kafka 4.0 on)
	cordons     map[int32]bool  // the brokers whose version knows cordons
	unlisted    map[string]bool // the topics of which some broker has a log, and which the metadata omits
}

// Read returns a view of the cluster, and waits through a failover if need be.
func (b *Balancer) Read(ctx context.Context) (view *View, err error) {
	err = b.repeat(ctx, func() (done bool, err error) {
		view, err = b.read(ctx)
		return err == nil, err
	})
	return view, err
}

// Preview returns the plan for a view that was just read. If the plan has throttled copies, it reads the
// cluster again after a moment, to find the partitions that are written too fast for the throttle.
func (b *Balancer) Preview(ctx context.Context, view *View, cfg balance.Config) (balance.Plan, error) {
	var growth balance.Growth
	growth.Observe(view.readAt, &view.Cluster)
	plan := balance.NewPlan(&view.Cluster, cfg.Goals)
	if _, bytes := plan.CopyTotals(); bytes == 0 || cfg.Rate == 0 {
		return plan, nil
	}
	if !clock.Sleep(ctx.Done(), roundInterval) {
		return plan, ctx.Err()
	}
	later, err := b.Read(ctx)
	if err != nil {
		return plan, err
	}
	growth.Observe(later.readAt, &later.Cluster)
	growth.AddHazards(&plan, &later.Cluster, &cfg)
	return plan, nil
}

// Run plans and moves until nothing more can be done, and returns the last status and view.
func (b *Balancer) Run(
	ctx context.Context, cfg balance.Config,
) (status balance.Status, view *View, err error) {
	executor := balance.NewExecutor(cfg)
	b.owner = cfg.Owner
	err = b.repeat(ctx, func() (done bool, err error) {
		if view, err = b.read(ctx); err != nil {
			return false, err
		}
		var actions balance.Actions
		actions, status = executor.Step(time.Now(), &view.Cluster)
		b.events.Progress(status)
		return status.Done, b.act(ctx, view, executor, &actions)
	})
	return status, view, err
}

// repeat runs rounds until one is done, fails for good, or all have failed for outageTimeout. It pauses at
// least as long as a round took, which bounds the load on a large cluster.
func (b *Balancer) repeat(ctx context.Context, round func() (done bool, err error)) error {
	var reported string
	for succeeded := time.Now(); ; {
		start := time.Now()
		done, err := round()
		if partial, ok := errors.AsType[rateError](err); ok && partial.movesInFlight {
			succeeded = time.Now()
		}
		switch {
		case err == nil && done:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			succeeded, reported = time.Now(), ""
		case isPermanent(err) || time.Since(succeeded) > outageTimeout:
			return err
		default:
			b.roundFailed(err)
			if err.Error() != reported {
				reported = err.Error()
				b.events.Notice("Trying again: " + reported)
			}
		}
		if !clock.Sleep(ctx.Done(), max(roundInterval, min(time.Since(start), requestTimeout))) {
			return ctx.Err()
		}
	}
}

// roundFailed makes the next round use other brokers. In KRaft mode the named controller is an arbitrary
// broker, which may be the one that timed out, so the reader then takes its requests too. In ZooKeeper mode
// the reader refuses them, which ends that.
func (b *Balancer) roundFailed(err error) {
	if _, readerWorks := errors.AsType[rateError](err); !readerWorks {
		b.reader = AnyBroker
	}
	netErr, ok := errors.AsType[net.Error](err)
	switch {
	case ok && netErr.Timeout(), errors.Is(err, kerr.RequestTimedOut):
		b.viaReader = true
	case errors.Is(err, kerr.NotController):
		b.viaReader = false
	}
}

// Permanent marks an error that repeating will not cure. An Admin may use it.
func Permanent(err error) error { return permanentError{err} }

type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

func isPermanent(err error) bool {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		// Apache answers UNKNOWN_SERVER_ERROR when a controller resigns during a request.
		return !code.Retriable && !errors.Is(code, kerr.UnknownServerError)
	}
	_, ok := errors.AsType[permanentError](err)
	return ok
}

// ask sends one request. R is the type of its response.
func ask[R kmsg.Response](ctx context.Context, b *Balancer, broker int32, req kmsg.Request) (R, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	untyped, err := b.admin(ctx, broker, req)
	resp, _ := untyped.(R)
	if err != nil && broker != AnyBroker {
		err = fmt.Errorf("broker %d: %w", broker, err)
	}
	if err != nil {
		return resp, fmt.Errorf("%s: %w", kmsg.NameForKey(req.Key()), err)
	}
	return resp, nil
}

// codeError turns a response's error code into an error about what was being done, or nil.
func codeError(doing string, code int16, message *string) error {
	switch {
	case code == 0:
		return nil
	case message != nil && *message != "":
		return fmt.Errorf("%s: %s: %w", doing, kerr.TypedErrorForCode(code).Message, &serverError{code, *message})
	}
	return fmt.Errorf("%s: %w", doing, kerr.ErrorForCode(code))
}

// serverError is an error code with the server's text in place of the general one.
type serverError struct {
	code    int16
	message string
}

func (e *serverError) Error() string { return e.message }
func (e *serverError) Unwrap() error { return kerr.ErrorForCode(e.code) }
