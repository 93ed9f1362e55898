package admin

import (
	"testing"
)

func TestParseTopicPartitionRules(t *testing.T) {
	f, err := parseTopicPartitionRules("t1:0,t2:0-2,x.*:1-,y:-2")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		topic string
		p     int32
		want  bool
	}{
		{"t1", 0, true},
		{"t1", 1, false},
		{"t2", 1, true},
		{"t2", 2, false},
		{"xx", 0, false},
		{"xx", 9, true},
		{"y", 1, true},
		{"y", 2, false},
		{"t", 0, false},
	} {
		if got, err := f(c.topic, c.p); err != nil || got != c.want {
			t.Errorf("the rules select %s-%d: %t, %v; want %t, nil", c.topic, c.p, got, err, c.want)
		}
	}
}
