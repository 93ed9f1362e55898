package kclient

import (
	"context"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file opens and replaces the client of a Sender, and gets its metadata.

func (s *Sender) openClient(more ...kgo.Opt) (*kgo.Client, error) {
	largest := min(s.recordBytes, s.maxRequest)
	if s.manualBatches {
		largest = s.maxRequest
	}
	if s.settings.values["acks"] == "0" {
		more = append(more, kgo.WithHooks(&refreshOnDisconnect{}))
	}
	return newClient(s.env, s.settings, append(more, kgo.WithHooks(s.hooks...),
		kgo.RecordDeliveryTimeout(max(s.settings.duration("delivery.timeout.ms"), time.Second)+s.backdated),
		kgo.ProducerBatchMaxBytesFn(func(string) int32 {
			return int32(clamp(max(s.batchBytes.Load(), largest), minBatchBytes, maxFrameBytes))
		}))...)
}

// refreshOnDisconnect follows a leader without acknowledgements. A broker then reports an error only by
// closing the connection, which franz-go ignores.
type refreshOnDisconnect struct{ client *kgo.Client }

func (h *refreshOnDisconnect) OnNewClient(client *kgo.Client) { h.client = client }

func (h *refreshOnDisconnect) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) {
	h.client.ForceMetadataRefresh()
}

// replaceClient changes to a client with the present limits, or keeps the old one if the cluster is down.
//
// The bootstrap servers may be gone, so the new client first contacts the brokers that run now. They do not
// remain its seeds, because another cluster may get the address of a broker that leaves.
func (s *Sender) replaceClient() error {
	s.flush()
	running, err := s.awaitBrokers(s.Client)
	if err != nil {
		return err
	}
	client, err := s.openClient(kgo.SeedBrokers(running...))
	if err != nil {
		return err
	}
	if _, err = s.awaitBrokers(client); err == nil {
		err = client.UpdateSeedBrokers(s.bootstrap...)
	}
	if err != nil {
		client.Close()
		return err
	}
	s.Client.Close()
	s.denied.Store(false)
	s.closing.Lock()
	defer s.closing.Unlock()
	if s.Client = client; s.closed {
		client.Close()
	}
	return nil
}

// awaitBrokers waits up to max.block.ms for the addresses of the running brokers.
func (s *Sender) awaitBrokers(client *kgo.Client) (addresses []string, err error) {
	err = retry(s.interrupted, s.env, s.settings, func(ctx context.Context) error {
		resp, err := s.askMetadata(ctx, client, kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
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

// askMetadata returns the first outcome of a request that it sends again after each quarter of max.block.ms,
// until ctx ends. The client chooses another broker each time. The earlier ones may be silent, or merely
// slow.
func (s *Sender) askMetadata(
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

func (s *Sender) awaitTopic(topic string) error {
	req := kmsg.MetadataRequest{
		Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, AllowAutoTopicCreation: true,
	}
	return retry(s.interrupted, s.env, s.settings, func(ctx context.Context) error {
		resp, err := s.askMetadata(ctx, s.Client, req)
		if err != nil {
			return err
		}
		if len(resp.Topics) == 0 {
			return kerr.UnknownTopicOrPartition
		}
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	})
}

// loadTopicConfig keeps batches within the topic's max.message.bytes. Java gets there by splitting rejected
// batches, which franz-go cannot do. If the config cannot be read, batch.size alone applies.
func (s *Sender) loadTopicConfig(topic string) {
	ctx, cancel := context.WithTimeout(s.interrupted, min(s.settings.callTimeout(), 10*time.Second))
	defer cancel()
	described, _ := kadm.NewClient(s.Client).DescribeTopicConfigs(ctx, topic)
	for _, resource := range described {
		for _, c := range resource.Configs {
			switch c.Key {
			case "cleanup.policy":
				s.compacted = strings.Contains(c.MaybeValue(), "compact")
			case "max.message.bytes":
				if n, err := strconv.ParseInt(c.MaybeValue(), 10, 64); err == nil {
					s.batchBytes.Store(min(s.batchBytes.Load(), n))
				}
			}
		}
	}
}
