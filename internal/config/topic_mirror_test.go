package config

import (
	"testing"

	"github.com/kalda/kalda/internal/format/mirrortag"
)

func TestMirrorSetting(t *testing.T) {
	s := loadGoldenServer(t)
	valid := map[string]string{mirrortag.Key: mirrortag.Setting{State: mirrortag.Mirroring}.String()}
	unknown := map[string]string{mirrortag.Key: "paused"}
	if f := s.Validate(ResourceTopic, "t", nil, valid); f != nil {
		t.Error(f)
	}
	if s.Validate(ResourceTopic, "__consumer_offsets", nil, valid) == nil {
		t.Error("an internal topic became a mirror")
	}
	if s.Validate(ResourceTopic, "t", nil, unknown) == nil {
		t.Error("an unknown value was accepted")
	}
	if c, _ := s.Topic(unknown, Dynamic{}); c.Mirror.State != mirrortag.Invalid {
		t.Errorf("a stored unknown value has the state %v", c.Mirror.State)
	}
	s.zooKeeper = true
	if s.Validate(ResourceTopic, "t", nil, valid) == nil {
		t.Error("a topic became a mirror in ZooKeeper mode")
	}
}
