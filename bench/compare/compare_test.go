package compare

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// warm runs a warm-up on a rate that is a function of the seconds since its start.
func warm(t *testing.T, limit time.Duration, rate func(seconds float64) float64) WarmUp {
	t.Helper()
	var now time.Duration
	w, err := WarmUntilLevel(ShortestWarmUp(3, false), limit, func(d time.Duration) (float64, error) {
		now += d
		return rate(now.Seconds()), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func TestWarmUpOutlastsARise(t *testing.T) {
	const cold, hot = 1300.0, 27_700.0
	rises := map[string]func(part float64) float64{
		"linear":       func(part float64) float64 { return cold + (hot-cold)*part },
		"exponential":  func(part float64) float64 { return cold * math.Pow(hot/cold, part) },
		"flattening":   func(part float64) float64 { return cold + (hot-cold)*math.Sqrt(part) },
		"with a pause": func(part float64) float64 { return cold + (hot-cold)*(min(part, 0.3)+max(part-0.8, 0))/0.5 },
		"in steps":     func(part float64) float64 { return cold + (hot-cold)*math.Floor(part*10)/10 },
	}
	for name, rise := range rises {
		for _, seconds := range []float64{150, 300} {
			for seed := range uint64(100) {
				random := rand.New(rand.NewPCG(seed, 0))
				w := warm(t, DefaultWarmUpLimit, func(now float64) float64 {
					return rise(min(now/seconds, 1)) * (0.95 + 0.1*random.Float64())
				})
				if !w.Level || w.Took.Seconds() < seconds {
					t.Fatalf("%s rise over %.0f s, seed %d: %v", name, seconds, seed, w)
				}
			}
		}
	}
}

func TestWarmUpEnds(t *testing.T) {
	constant := func(float64) float64 { return 1000 }
	const notLevel = "NOT LEVEL at the limit of 600 s"
	for name, c := range map[string]struct {
		limit time.Duration
		rate  func(float64) float64
		want  string
	}{
		"constant":     {time.Hour, constant, "level after 300 s"},
		"short limit":  {7 * time.Second, constant, "NOT LEVEL at the limit of 7 s"},
		"endless rise": {DefaultWarmUpLimit, func(now float64) float64 { return 1000 + 3*now }, notLevel},
		"endless fall": {DefaultWarmUpLimit, func(now float64) float64 { return 1000 - 1.5*now }, notLevel},
		"no progress":  {DefaultWarmUpLimit, func(float64) float64 { return 0 }, notLevel},
	} {
		if got := warm(t, c.limit, c.rate).String(); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestTurnsAlternate(t *testing.T) {
	for want, sides := range map[string][]string{
		"a a": {"a"}, "a b a b": {"a", "b"}, "control a b a b": {"a", "b", Control},
	} {
		if got := strings.Join(Turns(sides, 2), " "); got != want {
			t.Errorf("%v: %s, want %s", sides, got, want)
		}
	}
}

func TestTableHasOneFigureToACell(t *testing.T) {
	var out strings.Builder
	r := Results{Out: &out}
	for side, values := range map[string][]float64{
		"ours": {200, 900, 400}, "base": {100, 300, 100}, Control: {90},
	} {
		for _, v := range values {
			r.Add("both", "records/s", side, v)
		}
	}
	r.Add("alone", "ms", "ours", 1.5)
	r.AddWarmUp("both", "base", WarmUp{Took: Window, Rates: []float64{1}})
	r.Print(Table{Ours: Column{"ours", "Ours"}, Base: Column{"base", "Base"}})
	for _, want := range []string{
		"| both | records/s | 400 | 100 | 3.00 | 2.00 | 4.00 | 0.90 | 0.33 | 3.00 |",
		"| alone | ms | 1.50 | - | - | - | - | - | - | - |",
		"- both: warm-up of base: NOT LEVEL at the limit of 5 s",
	} {
		if !slices.Contains(strings.Split(out.String(), "\n"), want) {
			t.Errorf("no line %q in:\n%s", want, out.String())
		}
	}
}
