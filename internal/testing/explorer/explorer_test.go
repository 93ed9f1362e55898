package explorer

import (
	"testing"

	"github.com/kalda/kalda/internal/testing/explorer/search"
)

var kafka = search.Explorer{
	Package: "./internal/testing/explorer", Language: language(), Generate: Generate, Run: Run,
	Paths: expectedPaths(),
}

func TestGeneratedSchedulesParseAndUseEveryAction(t *testing.T) {
	e := kafka
	e.Generate = func(seed uint64) Schedule {
		if seed%10 == 4 {
			return Generate(firstMirrorSeed + seed)
		}
		if seed%3 == 0 {
			return generate(seed, always{storage: storageFaultNames()})
		}
		return Generate(seed)
	}
	e.CheckGenerator(t)
}

func TestCanariesStillApply(t *testing.T) {
	search.CheckCanaries(t, "testdata/canaries/*.patch", "../../..")
}
