package requests

import (
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

func TestEveryCodeOfAVersionIsCountedOnce(t *testing.T) {
	denied := int16(kerr.GroupAuthorizationFailed)
	for version, want := range map[int16]map[kerr.Code]int64{
		3: {kerr.GroupAuthorizationFailed: 1},
		4: {kerr.GroupAuthorizationFailed: 2, kerr.None: 1, kerr.CoordinatorNotAvailable: 1},
	} {
		var m Metrics
		refusals := m.CountResponse(&kmsg.FindCoordinatorResponse{
			Version: version, ErrorCode: denied,
			Coordinators: []kmsg.FindCoordinatorResponseCoordinator{
				{ErrorCode: denied}, {}, {ErrorCode: denied}, {ErrorCode: int16(kerr.CoordinatorNotAvailable)},
			},
		})
		if got := maps.Collect(m.Codes); !maps.Equal(got, want) || len(refusals) != 1 {
			t.Errorf("v%d: counted %v, and would log %v", version, got, refusals)
		}
	}
}

func TestSuccessesOfEachPartitionAreCounted(t *testing.T) {
	for _, resp := range []kmsg.Response{
		&kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{
			{Partitions: make([]kmsg.ListOffsetsResponseTopicPartition, 2)},
			{Partitions: make([]kmsg.ListOffsetsResponseTopicPartition, 3)},
		}},
		&kmsg.OffsetCommitResponse{Topics: []kmsg.OffsetCommitResponseTopic{
			{Partitions: make([]kmsg.OffsetCommitResponseTopicPartition, 2)},
			{Partitions: make([]kmsg.OffsetCommitResponseTopicPartition, 3)},
		}},
	} {
		var m Metrics
		refusals := m.CountResponse(resp)
		if got := maps.Collect(m.Codes); !maps.Equal(got, map[kerr.Code]int64{kerr.None: 5}) || len(refusals) != 0 {
			t.Errorf("%T: counted %v, and would log %v", resp, got, refusals)
		}
	}
}

// fail gives every list of a response one item, and sets every error code.
func fail(item reflect.Value) {
	for field, value := range item.Fields() {
		if strings.HasSuffix(field.Name, "ErrorCode") {
			value.SetInt(int64(kerr.PolicyViolation))
		} else if value.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct {
			value.Set(reflect.MakeSlice(field.Type, 1, 1))
			fail(value.Index(0))
		}
	}
}

func TestEveryVersionOfEveryAPIIsCounted(t *testing.T) {
	for key := range int16(kmsg.MaxKey + 1) {
		resp := kmsg.ResponseForKey(key)
		for version := int16(0); resp != nil && version <= resp.MaxVersion(); version++ {
			fail(reflect.ValueOf(resp).Elem())
			resp.SetVersion(version)
			var m Metrics
			m.CountResponse(resp)
			if m.Code(kerr.PolicyViolation).Load() == 0 {
				t.Errorf("%s v%d is not counted", kmsg.NameForKey(key), version)
			}
		}
	}
}

func TestAnyNumberIsACode(t *testing.T) {
	var m Metrics
	for code := range 1 << 16 {
		m.Code(kerr.Code(code)).Inc()
	}
	for code, n := range m.Codes {
		if n != 1 && code != kerr.UnknownServerError {
			t.Errorf("%v was counted %d times", code, n)
		}
	}
}

func TestRefusalNamesItsResource(t *testing.T) {
	got := new(Metrics).CountResponse(&kmsg.ElectLeadersResponse{Topics: []kmsg.ElectLeadersResponseTopic{
		{Topic: "fine"},
		{Topic: "t", Partitions: []kmsg.ElectLeadersResponseTopicPartition{
			{Partition: 3, ErrorCode: int16(kerr.InvalidRequest), ErrorMessage: new("why")},
		}},
	}})
	if want := []Refusal{{kerr.InvalidRequest, "t-3", "why"}}; !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestLogIsShortAndHasNoSecrets(t *testing.T) {
	var out strings.Builder
	long := strings.Repeat("x", 30000)
	refusal := Refusal{kerr.InvalidConfig, long, "Invalid value hunter2 for sasl.jaas.config"}
	refusal.Log(slog.New(slog.NewTextHandler(&out, nil)), kmsg.IncrementalAlterConfigs, Client{ID: long})
	if out.Len() == 0 || out.Len() > 1500 || strings.Contains(out.String(), "hunter2") {
		t.Error(out.String())
	}
}

func TestCountingASuccessDoesNotAllocate(t *testing.T) {
	m, resp := new(Metrics), &kmsg.MetadataResponse{Version: 12, Topics: make([]kmsg.MetadataResponseTopic, 3)}
	if n := testing.AllocsPerRun(100, func() { m.CountResponse(resp) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
