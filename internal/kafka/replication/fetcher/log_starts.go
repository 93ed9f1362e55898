package fetcher

// startSaver makes the log starts of a fetcher's followers durable in the background, because that takes
// several syncs. It holds at most two entries for each follower. The fetcher's goroutine owns it.
type startSaver struct {
	queued map[*follower]error
	done   chan map[*follower]error // receives the results of the running save; nil if there is none
}

func (s *startSaver) add(fo *follower) {
	if s.queued == nil {
		s.queued = map[*follower]error{}
	}
	s.queued[fo] = nil
}

func (s *startSaver) running() bool { return s.done != nil }

// begin starts to save the queued log starts, unless a save is running.
func (s *startSaver) begin() {
	if s.running() || len(s.queued) == 0 {
		return
	}
	results, done := s.queued, make(chan map[*follower]error, 1)
	s.queued, s.done = nil, done
	go func() {
		for fo := range results {
			results[fo] = fo.p.SaveStart()
		}
		done <- results
	}()
}

func (s *startSaver) wait() {
	if s.running() {
		<-s.done
	}
}

// collectSavedStarts has the next request report the log starts that have become durable.
func (f *fetcher) collectSavedStarts() {
	select {
	case results := <-f.starts.done:
		f.starts.done = nil
		for fo, err := range results {
			f.markChanged(fo)
			if err != nil {
				f.backOff(fo, err)
			}
		}
	default:
	}
}
