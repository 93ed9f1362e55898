package config

import (
	"testing"

	"github.com/kalda/kalda/internal/format/tags"
)

func TestMirrorSetting(t *testing.T) {
	s := loadGoldenServer(t)
	valid := map[string]string{tags.MirrorKey: tags.MirrorSetting{State: tags.Mirroring}.String()}
	unknown := map[string]string{tags.MirrorKey: "paused"}
	if f := s.Validate(ResourceTopic, "t", nil, valid); f != nil {
		t.Error(f)
	}
	if s.Validate(ResourceTopic, "__consumer_offsets", nil, valid) == nil {
		t.Error("an internal topic became a mirror")
	}
	if s.Validate(ResourceTopic, "t", nil, unknown) == nil {
		t.Error("an unknown value was accepted")
	}
	if c, _ := s.Topic(unknown, Dynamic{}); c.Mirror.State != tags.MirrorInvalid {
		t.Errorf("a stored unknown value has the state %v", c.Mirror.State)
	}
	s.zooKeeper = true
	if s.Validate(ResourceTopic, "t", nil, valid) == nil {
		t.Error("a topic became a mirror in ZooKeeper mode")
	}
}
