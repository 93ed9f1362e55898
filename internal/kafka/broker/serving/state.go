// Package serving holds what the handlers of a broker share: its components, the look-up and authorization of
// topics, the addresses that replies advertise, and the way records get into a reply.
package serving

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/broker/clientquota"
	"github.com/kalda/kalda/internal/kafka/broker/fetchsession"
	"github.com/kalda/kalda/internal/kafka/broker/sharepartition"
	"github.com/kalda/kalda/internal/kafka/coordinator/txnclient"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/remotelog"
	"github.com/kalda/kalda/internal/kafka/replication/hosting"
	"github.com/kalda/kalda/internal/kafka/replication/throttle"
)

// State is the part of a broker that requests are served from. The broker sets the fields before it serves.
type State struct {
	NodeID        meta.NodeID
	ZooKeeperMode bool
	FetchMaxBytes int32 // fetch.max.bytes
	// HasAdvertisedHost reports whether the operator has named the host that a listener advertises.
	HasAdvertisedHost func(img *meta.Image, listener string) bool

	PublishedImage atomic.Pointer[meta.Image]
	NewestImage    atomic.Pointer[meta.Image] // may be newer while partitions are being updated

	Host            *hosting.Host          // owns the replicas and the log directories
	Env             *partition.Env         // the settings and metrics that all partitions share
	RemoteTier      *remotelog.Tier        // nil without tiered storage
	Authorizer      *authorizer.Authorizer // nil: everything is allowed
	Quotas          clientquota.Manager
	LeaderThrottle  *throttle.Throttle
	FetchSessions   fetchsession.Cache
	TxnClient       *txnclient.Client
	SharePartitions *sharepartition.Cache

	Log     *slog.Logger
	Metrics *Metrics
	Now     func() time.Time
}

// ErrMalformedBody is the error of the hand-written decoders.
var ErrMalformedBody = errors.New("the body is truncated or has an invalid length field")

// Image returns the published metadata: the newest image for which this broker's replicas have been updated.
func (b *State) Image() *meta.Image { return b.PublishedImage.Load() }

// ShareGroupsEnabled reports whether share.version allows members of share groups to be served.
func (b *State) ShareGroupsEnabled() bool { return b.Image().Feature(meta.FeatureShare) >= 1 }
