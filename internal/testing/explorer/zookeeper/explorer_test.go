package zookeeper

import (
	"testing"

	"github.com/kalda/kalda/internal/testing/explorer/search"
)

var explorer = search.Explorer{
	Package: "./internal/testing/explorer/zookeeper", Language: language(), Generate: Generate, Run: Run,
	Paths: coveragePaths(),
}

func TestGeneratedSchedulesParseAndUseEveryAction(t *testing.T) { explorer.CheckGenerator(t) }

func TestCanariesStillApply(t *testing.T) {
	search.CheckCanaries(t, "testdata/canaries/*.patch", "../../../..")
}
