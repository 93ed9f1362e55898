package pages

import (
	"context"
	"errors"
	"time"

	"github.com/kalda/kalda/internal/query/kafkaquery"
)

const progressInterval = 250 * time.Millisecond

// search is the model of a search and of a live tail.
type search struct {
	*selection
	Records     []recordRow
	Scan        *kafkaquery.Scan
	MaxTime     time.Duration
	Elapsed     time.Duration
	Percent     int
	Failed      bool   // some partitions were not read
	Next        string // the link to older records or, in a tail, to newer ones
	DownloadURL string
}

func (s *search) pageLink(r *request, view, cursorName string, c cursor) string {
	return "topics/" + s.Topic + "/" + s.link(r, view, cursorName, c)
}

func (s *search) readNewest(ctx context.Context) {
	keep := func(p kafkaquery.Partition, rec *kafkaquery.Record) (recordRow, bool) {
		if !s.matches(ctx, rec) {
			return recordRow{}, false
		}
		return s.view.row(ctx, p, false), true
	}
	s.Records = kafkaquery.Newest(ctx, s.Scan, pageSize, keep)
}

// searchPage sends the form at once, then its progress, and returns the newest matches.
func searchPage(ctx context.Context, r *request) (any, error) {
	selected, err := newSelection(r, maxScanMiB)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	ranges, err := selected.ranges(ctx, r.cluster)
	s := &search{selection: selected, Scan: selected.newScan(r, ranges), MaxTime: scanTimeout}
	defer s.Scan.Close()
	r.Model = s
	r.send("search-top", r)
	r.send("search-progress", s)
	offsets := float64(max(1, s.Scan.Unread()))
	s.Scan.Progress = func() {
		if elapsed := time.Since(began); elapsed-s.Elapsed >= progressInterval {
			// The search ends with the ranges or at a limit, whichever comes first.
			done := max(1-float64(s.Scan.Unread())/offsets, float64(s.Scan.Bytes)/float64(s.MaxBytes),
				float64(elapsed)/float64(scanTimeout))
			s.Elapsed, s.Percent = elapsed, min(100, int(100*done))
			r.send("search-progress", s)
		}
	}
	s.readNewest(ctx)
	err = errors.Join(err, s.Scan.Err())
	r.warn(err)
	r.warn(s.undecodedWarning())
	s.Elapsed, s.Failed, s.DownloadURL = time.Since(began), err != nil, s.pageLink(r, "download", "", nil)
	if s.Scan.Unread() > 0 || s.Failed {
		s.Next = s.pageLink(r, "search", "before", s.advance(s.before, s.Scan.Ranges, endOf))
	}
	return s, nil
}

// tailPage returns the newest matches after a cursor. The script asks for Next every second, so the login,
// the ACLs and the rule for contents are checked each time.
func tailPage(ctx context.Context, r *request) (any, error) {
	t, err := r.readableTopic()
	if err != nil {
		return nil, err
	}
	if isOfEarlierTopic(r, t) {
		r.warn(errRecreated)
		r.Query.Del("id")
		r.Query.Set("after", "") // All records of the new topic are new.
	}
	selected, err := newSelection(r, maxTailMiB)
	if err != nil {
		return nil, err
	}
	ranges, err := selected.ranges(ctx, r.cluster)
	s := &search{selection: selected, Scan: selected.newScan(r, ranges)}
	defer s.Scan.Close()
	s.Next = s.pageLink(r, "tail", "after", s.advance(s.after, ranges, endOf))
	s.readNewest(ctx)
	r.warn(errors.Join(err, s.Scan.Err(), s.undecodedWarning()))
	return s, nil
}
