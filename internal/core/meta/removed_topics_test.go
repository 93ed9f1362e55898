package meta

import (
	"testing"

	"github.com/kalda/kalda/internal/core/sortedmap"
)

func TestImageRemembersOnlyTheLatestRemovedTopics(t *testing.T) {
	image := Empty()
	sortedmap.Of(image.configs).Set(ConfigResource{ConfigTopic, "t"}.key(), &resourceConfig{
		values: map[string]string{"remote.storage.enable": "true"},
	})
	id := func(n int) UUID { return UUID{byte(n), byte(n >> 8), 1} }
	for n := range 2*maxRemovedTopics + 1 {
		image.rememberIfTiered(&Topic{Name: "t", ID: id(n)})
	}
	image.rememberIfTiered(&Topic{Name: "untiered", ID: UUID{}})
	if image.WasRemoved(id(maxRemovedTopics-1)) || !image.WasRemoved(id(maxRemovedTopics)) ||
		!image.WasRemoved(id(2*maxRemovedTopics)) || image.WasRemoved(UUID{}) {
		t.Error("the image remembers other topics than the latest tiered ones")
	}
}
