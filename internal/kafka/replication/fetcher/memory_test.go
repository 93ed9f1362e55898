package fetcher

import "testing"

func TestFetchersDivideTheirShareOfMemory(t *testing.T) {
	pool := NewPool(Config{MaxBytes: 10 << 20, Memory: 256 << 20, BrokerEpoch: func() int64 { return 1 }})
	for fetchers, want := range map[int64]int32{1: 10 << 20, 6: 2 << 20} {
		pool.cfg.running.Store(fetchers)
		if got := new(session).request(&pool.cfg, 0).MaxBytes; got != want {
			t.Errorf("each of %d fetchers asks for %d bytes, want %d", fetchers, got, want)
		}
	}
}

func TestPipelinedResponsesFitTheShareTogether(t *testing.T) {
	pool := NewPool(Config{MaxBytes: 10 << 20, Memory: 256 << 20})
	pool.cfg.running.Store(6)
	if all, each := pool.cfg.windowBytes(), pool.cfg.responseBytes(true); all != 2<<20 || each != 256<<10 {
		t.Errorf("%d bytes may be in flight, and %d in each response", all, each)
	}
}

func TestAnExtraFetcherTakesNoMemoryFromTheOthers(t *testing.T) {
	pool := NewPool(Config{MaxBytes: 10 << 20, Memory: 2 << 30}) // 96 MiB, or four windows of 20 MiB
	for running, want := range map[int64]bool{3: true, 4: false} {
		pool.cfg.running.Store(running)
		if got := pool.cfg.hasMemoryForExtra(); got != want {
			t.Errorf("beside %d fetchers: %v, want %v", running, got, want)
		}
	}
}
