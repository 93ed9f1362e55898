package ensemble

import (
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/format/jute"
)

func TestWatchListsDoNotHoldUpWrites(t *testing.T) {
	withStandalone(t, "", func(t *testing.T, m *member) {
		first, second := m.session(), m.session()
		for _, path := range []string{"/c", "/a", "/b"} {
			first.call(jute.OpExists, &jute.PathWatch{Path: path, Watch: true}, nil)
		}
		second.call(jute.OpExists, &jute.PathWatch{Path: "/a", Watch: true}, nil)
		second.must(jute.OpGetChildren, &jute.PathWatch{Path: "/", Watch: true}, nil)
		if connections, paths, watches := m.WatchSummary(); connections != 2 || paths != 3 || watches != 4 {
			t.Errorf("%d connections, %d paths, %d watches", connections, paths, watches)
		}
		got := m.WatchesBySession()
		if len(got) != 2 || got[0].Session != first.session || len(got[1].Paths) != 1 ||
			!slices.Equal(got[0].Paths, []string{"/a", "/b", "/c"}) {
			t.Errorf("by session: %v", got)
		}
		m.eachWatchedPath(func(path string, _ []ztree.WatcherID) { first.create(path, "", 0) })
		if _, _, watches := m.WatchSummary(); watches != 0 {
			t.Errorf("%d watches have not fired", watches)
		}
	})
}
