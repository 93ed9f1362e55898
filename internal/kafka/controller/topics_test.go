package controller_test

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// As in Apache Kafka 4.4, each malformed entry is answered, and is no duplicate of a valid one.
func TestDeleteTopicsAnswersMalformedEntriesOnTheirOwn(t *testing.T) {
	f := newFixture(t)
	f.heartbeat(1, f.register(1, 1), false)
	id := f.createTopic("t", 1, 1).TopicID
	both, neither := kmsg.DeleteTopicsRequestTopic{Topic: new("t"), TopicID: id}, kmsg.DeleteTopicsRequestTopic{}
	resp := do[*kmsg.DeleteTopicsResponse](f, &kmsg.DeleteTopicsRequest{
		TimeoutMillis: 1000,
		Topics:        []kmsg.DeleteTopicsRequestTopic{both, both, neither, neither, {Topic: new("t")}, {Topic: new("")}},
	})
	var got []kerr.Code
	for _, topic := range resp.Topics {
		got = append(got, kerr.Code(topic.ErrorCode))
	}
	invalid := kerr.InvalidRequest
	want := []kerr.Code{invalid, invalid, invalid, invalid, kerr.None, kerr.UnknownTopicOrPartition}
	if !slices.Equal(got, want) || f.c.Image().Topic("t") != nil {
		t.Errorf("got %v, want %v and the topic deleted", got, want)
	}
}
