package config

import (
	"testing"

	"github.com/kalda/kalda/internal/config/setting"
)

func TestVotersWithASchemeAreNotAURLWithAPassword(t *testing.T) {
	const voters = "1@CONTROLLER://127.0.0.1:9093,2@CONTROLLER://127.0.0.2:9093,3@CONTROLLER://[::1]:9093"
	s, _, err := parse("f", embeddedFile+"controller.quorum.voters="+voters+"\n", nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := s.List(setting.ControllerQuorumVoters); len(got) != 3 {
		t.Errorf("the voters are %q", got)
	}
}
