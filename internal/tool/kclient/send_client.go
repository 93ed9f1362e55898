package kclient

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file opens and replaces the franz-go client of a Sender, and requests the metadata of the brokers and
// of the Sender's topic.

func (s *Sender) openClient(more ...kgo.Opt) (*kgo.Client, error) {
	largestRecordBytes := min(s.largestRecord, s.maxRequestBytes)
	if s.manualBatches {
		largestRecordBytes = s.maxRequestBytes
	}
	if s.settings.values["acks"] == "0" {
		more = append(more, kgo.WithHooks(&refreshOnDisconnect{}))
	}
	if !s.settings.enabled("enable.idempotence") { // The others retry without limit.
		more = append(more, kgo.WithHooks(&refreshOnFailure{pause: s.settings.backoff(1)}))
	}
	return newClient(s.env, s.settings, append(more, kgo.WithHooks(s.hooks...),
		kgo.RecordDeliveryTimeout(max(s.settings.duration("delivery.timeout.ms"), time.Second)),
		kgo.ProducerBatchMaxBytesFn(func(string) int32 {
			return int32(clamp(max(s.maxBatchBytes.Load(), largestRecordBytes), minBatchBytes, maxFrameBytes))
		}))...)
}

// refreshOnDisconnect refreshes the metadata whenever a connection closes, so that a producer with acks=0
// follows leader changes. With acks=0 a broker reports an error only by closing the connection, which
// franz-go ignores.
type refreshOnDisconnect struct{ client *kgo.Client }

func (h *refreshOnDisconnect) OnNewClient(client *kgo.Client) { h.client = client }

func (h *refreshOnDisconnect) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) {
	h.client.ForceMetadataRefresh()
}

// refreshOnFailure refreshes the metadata when a record fails for a reason that another leader could mend.
// franz-go does so only before a retry, so a producer without retries would stay with the old leader until
// metadata.max.age.ms. Java's producer refreshes after a lost connection and each InvalidMetadataException,
// all of which are retriable.
type refreshOnFailure struct {
	client *kgo.Client
	pause  time.Duration // between two refreshes
	last   time.Time     // franz-go finishes one record at a time
}

func (h *refreshOnFailure) OnNewClient(client *kgo.Client) { h.client = client }

func (h *refreshOnFailure) OnProduceRecordUnbuffered(_ *kgo.Record, err error) {
	if err == nil {
		return
	}
	if refusal, ok := errors.AsType[*kerr.Error](err); ok && !refusal.Retriable {
		return
	}
	if now := time.Now(); now.Sub(h.last) >= h.pause {
		h.last = now
		h.client.ForceMetadataRefresh()
	}
}

// replaceClient flushes, and switches to a new client that has the Sender's current batch size limit. It
// keeps the old client if the cluster is down. The caller must hold sendMu.
//
// The bootstrap servers may be gone, so the new client first contacts the brokers that are live now. After
// that its seeds are reset to the bootstrap servers. If those brokers stayed its seeds, the client could
// later reach another cluster that has taken over the address of one of them.
func (s *Sender) replaceClient() error {
	s.flushLocked()
	running, err := s.awaitLiveBrokers(s.Client)
	if err != nil {
		return err
	}
	client, err := s.openClient(kgo.SeedBrokers(running...))
	if err != nil {
		return err
	}
	if _, err = s.awaitLiveBrokers(client); err == nil {
		err = client.UpdateSeedBrokers(s.bootstrapServers...)
	}
	if err != nil {
		client.Close()
		return err
	}
	s.Client.Close()
	s.producerIDDenied.Store(false)
	s.closeMu.Lock()
	defer s.closeMu.Unlock()
	s.Client = client
	if s.closed {
		client.Close()
	}
	return nil
}

// awaitLiveBrokers waits up to max.block.ms for the addresses of the running brokers.
func (s *Sender) awaitLiveBrokers(client *kgo.Client) (addresses []string, err error) {
	err = retryTransient(s.interruptCtx, s.env, s.settings, func(ctx context.Context) error {
		resp, err := s.requestMetadata(ctx, client, kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
		if err != nil {
			return err
		}
		if len(resp.Brokers) == 0 {
			return kerr.LeaderNotAvailable
		}
		for _, b := range resp.Brokers {
			addresses = append(addresses, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
		}
		return nil
	})
	return addresses, err
}

// requestMetadata sends req, and sends it again after each quarter of max.block.ms until ctx ends. It returns
// the first result. franz-go chooses another broker for each attempt. The earlier requests are not canceled
// meanwhile, because their brokers may only be slow.
func (s *Sender) requestMetadata(
	ctx context.Context, client *kgo.Client, req kmsg.MetadataRequest,
) (*kmsg.MetadataResponse, error) {
	type outcome struct {
		resp *kmsg.MetadataResponse
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for outcomes := make(chan outcome); ; {
		go func() {
			resp, err := new(req).RequestWith(ctx, client)
			select {
			case outcomes <- outcome{resp, err}:
			case <-ctx.Done():
			}
		}()
		select {
		case first := <-outcomes:
			return first.resp, first.err
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(s.settings.callTimeout() / 4):
		}
	}
}

// awaitTopic waits up to max.block.ms until the topic exists. It lets the broker create the topic.
func (s *Sender) awaitTopic(topic string) error {
	req := kmsg.MetadataRequest{
		Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, AllowAutoTopicCreation: true,
	}
	return retryTransient(s.interruptCtx, s.env, s.settings, func(ctx context.Context) error {
		resp, err := s.requestMetadata(ctx, s.Client, req)
		if err != nil {
			return err
		}
		if len(resp.Topics) == 0 {
			return kerr.UnknownTopicOrPartition
		}
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	})
}

// loadTopicConfig finds out whether the topic is compacted, and limits batches to its max.message.bytes.
// Java's producer instead splits a batch that is rejected as too large, which franz-go cannot do. If the
// config cannot be read, only batch.size applies.
func (s *Sender) loadTopicConfig(topic string) {
	ctx, cancel := context.WithTimeout(s.interruptCtx, min(s.settings.callTimeout(), 10*time.Second))
	defer cancel()
	described, _ := kadm.NewClient(s.Client).DescribeTopicConfigs(ctx, topic)
	for _, resource := range described {
		for _, c := range resource.Configs {
			switch c.Key {
			case "cleanup.policy":
				s.topicCompacted = strings.Contains(c.MaybeValue(), "compact")
			case "max.message.bytes":
				if n, err := strconv.ParseInt(c.MaybeValue(), 10, 64); err == nil {
					s.maxBatchBytes.Store(min(s.maxBatchBytes.Load(), n))
				}
			}
		}
	}
}
