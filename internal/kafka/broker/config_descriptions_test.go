package broker

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
)

func TestDescribeConfigs_TopicsShareOnlyEqualRows(t *testing.T) {
	n := newAdminNode(t, nil)
	n.apply(registerBroker(1, "PLAINTEXT")...)
	n.apply(topicRecords("a", 1, 1, 1)...)
	n.apply(topicRecords("b", 2, 1, 1)...)
	n.apply(setConfig(meta.ConfigTopic, "b", "retention.ms", "5"))
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, q := range [][2]string{{"a", "retention.ms"}, {"b", "retention.ms"}, {"a", "retention.bytes"}} {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: q[0], ConfigNames: q[1:],
		})
	}
	var got []string
	for _, r := range adminRequest[*kmsg.DescribeConfigsResponse](n, req).Resources {
		got = append(got, *r.Configs[0].Value)
	}
	if want := "[604800000 5 -1]"; fmt.Sprint(got) != want {
		t.Errorf("the values are %v; want %s", got, want)
	}
}

func TestGrowth_EqualTopicsAreDescribedOnceAndWithinTheLimit(t *testing.T) {
	const limit = 1 << 20
	value, computed := string(make([]byte, 1000)), 0
	entries := func() []config.Entry {
		computed++
		return []config.Entry{{Key: &config.Key{Name: "key"}, Value: &value}}
	}
	d := newDescriptions(new(kmsg.DescribeConfigsRequest), meta.Empty(), limit)
	described := 0
	for i := range 10_000 {
		q := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: fmt.Sprint(i)}
		if _, fits := d.rowsOf(&q, entries); fits {
			described++
		}
	}
	if computed != 1 || described < 200 || described*len(value) > limit/4 {
		t.Errorf("%d topics were described by %d computations; want a quarter of the limit, by one", described, computed)
	}
}
