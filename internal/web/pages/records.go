package pages

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

const progressInterval = 250 * time.Millisecond

// handleRecords serves the page of records. Its work has three kinds, which differ in their limits. The
// newest records take a few fetches, like any other page, so they do not wait behind searches.
func (c *console) handleRecords(mux *http.ServeMux) {
	newest, search := c.page("Topics", "records", newestRecordsPage), c.scan("records", searchPage)
	byOffset := c.page("Topics", "records-by-offset", recordsByOffsetPage)
	mux.HandleFunc("GET /topics/{topic}/records", func(w http.ResponseWriter, r *http.Request) {
		switch q := r.URL.Query(); {
		case namesOffset(q):
			byOffset(w, r)
		case hasConditions(q):
			search(w, r)
		default:
			newest(w, r)
		}
	})
	mux.Handle("GET /topics/{topic}/search", search)
	mux.Handle("GET /topics/{topic}/tail", c.scan("records", tailPage))
	mux.Handle("GET /topics/{topic}/download", c.scan("", download))
	mux.Handle("GET /static/records.css", staticFile("text/css; charset=utf-8"))
	mux.Handle("GET /static/records.js", staticFile("text/javascript; charset=utf-8"))
	mux.Handle("GET /static/json.js", staticFile("text/javascript; charset=utf-8"))
}

// hasConditions reports whether an address selects records by their contents or their time.
func hasConditions(q url.Values) bool {
	isSet := func(name string) bool { return strings.Join(q[name], "") != "" }
	return slices.ContainsFunc([]string{"key", "value", "field", "header", "from", "to"}, isSet)
}

// recordsPage is the model of the page of records: the newest ones that meet the conditions, if any.
type recordsPage struct {
	*selection
	Following bool // it is a live tail
	Streamed  bool // the form has been sent ahead of the records

	Records []recordRow
	Scan    *kafkaquery.Scan
	MaxTime time.Duration
	Elapsed time.Duration
	Percent int
	Failed  bool  // some partitions were not read
	missing error // why Scan lacks some partitions, if it does

	Next        string // the link to older records or, in a tail, to newer ones
	NewestURL   string // the first page with these conditions
	TailURL     string
	DownloadURL string
	LateURL     string         // the same search with late records, if this one may have missed some
	NextRange   partitionRange // the following partitions of a topic that has too many for one page
}

// partitionRange is a link to the same page for other partitions.
type partitionRange struct{ Text, URL string }

// newRecordsPage prepares the scan, which the caller must close.
func newRecordsPage(ctx context.Context, r *request, selected *selection) *recordsPage {
	ranges, err := selected.ranges(ctx, r.cluster)
	scan := selected.newScan(r, ranges)
	p := &recordsPage{selection: selected, Scan: scan, missing: err, MaxTime: scanTimeout}
	p.NewestURL, p.DownloadURL = p.pageLink(r, "records", "", nil), p.pageLink(r, "download", "", nil)
	if p.mayLackLate {
		p.LateURL = p.NewestURL + "&late=1"
	}

	q := p.query(r, "", nil)
	for _, unsuited := range []string{"to", "late", "mib"} { // A tail has no end, and a limit of its own.
		q.Del(unsuited)
	}
	p.TailURL = "topics/" + p.Topic + "/tail?" + q.Encode()

	following := int(p.partitions[len(p.partitions)-1].Partition) + 1
	if p.TopicPartitions > maxScanPartitions && following < p.TopicPartitions {
		q := p.query(r, "", nil)
		q.Set("partition", rangeFrom(following, p.TopicPartitions))
		p.NextRange = partitionRange{q.Get("partition"), r.Self() + "?" + q.Encode()}
	}
	return p
}

// rangeFrom returns the longest range from a partition on that one page may read.
func rangeFrom(first, partitions int) string {
	return fmt.Sprintf("%d-%d", first, min(first+maxScanPartitions, partitions)-1)
}

// selectForPage is newSelection for a page that looks back. The address that other pages link to must open
// for any topic, so it takes as many partitions as it may, and the page says so.
func selectForPage(r *request) (*selection, error) {
	t, err := r.readableTopic()
	if err != nil {
		return nil, err
	}
	wantsAll := strings.TrimSpace(r.Query.Get("partition")) == ""
	if wantsAll && len(t.Partitions) > maxScanPartitions && r.viewName() == "records" {
		r.Query.Set("partition", rangeFrom(0, len(t.Partitions)))
	}
	return newSelection(r, maxScanMiB)
}

// viewName returns the last element of the page's path.
func (r *request) viewName() string { return path.Base(r.http.URL.Path) }

func (p *recordsPage) pageLink(r *request, view, cursorName string, c cursor) string {
	return "topics/" + p.Topic + "/" + p.link(r, view, cursorName, c)
}

func (p *recordsPage) readNewest(ctx context.Context) {
	keep := func(partition ident.TopicPartition, rec *kafkaquery.Record) (recordRow, bool) {
		if !p.matches(ctx, rec) {
			return recordRow{}, false
		}
		return p.view.row(ctx, partition, false), true
	}
	p.Records = kafkaquery.Newest(ctx, p.Scan, pageSize, keep)
}

// conclude notes what the scan has left out, and links to the older records in a view.
func (p *recordsPage) conclude(r *request, view string) {
	err := errors.Join(p.missing, p.Scan.Err())
	r.warn(err)
	r.warn(p.undecodedWarning())
	p.Failed = err != nil
	if p.Scan.Unread() > 0 || p.Failed {
		p.Next = p.pageLink(r, view, "before", p.advance(p.before, p.Scan.Ranges, endOf))
	}
}

// newestRecordsPage returns the newest records, without any condition.
func newestRecordsPage(ctx context.Context, r *request) (any, error) {
	selected, err := selectForPage(r)
	if err != nil {
		return nil, err
	}
	selected.isBrief = true
	r.Refreshable = r.Query.Has("live") // The page offers the live tail instead.
	began := time.Now()
	p := newRecordsPage(ctx, r, selected)
	defer p.Scan.Close()
	if len(p.Scan.Ranges) == 0 {
		return nil, p.missing
	}
	p.readNewest(ctx)
	p.Elapsed, p.MaxTime = time.Since(began), pageTimeout
	view := "records"
	if p.Scan.Limited {
		view = "search" // It has more time, which remote storage may need.
	}
	p.conclude(r, view)
	return p, nil
}

// searchPage sends the form at once, then its progress, and returns the newest matches.
func searchPage(ctx context.Context, r *request) (any, error) {
	selected, err := selectForPage(r)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	p := newRecordsPage(ctx, r, selected)
	defer p.Scan.Close()
	r.Model, p.Streamed = p, true
	r.send("records-top", r)
	r.send("search-progress", p)
	offsets := float64(max(1, p.Scan.Unread()))
	p.Scan.Progress = func() {
		if elapsed := time.Since(began); elapsed-p.Elapsed >= progressInterval {
			// The search ends with the ranges or at a limit, whichever comes first.
			done := max(1-float64(p.Scan.Unread())/offsets, float64(p.Scan.Bytes)/float64(p.MaxBytes),
				float64(elapsed)/float64(scanTimeout))
			p.Elapsed, p.Percent = elapsed, min(100, int(100*done))
			r.send("search-progress", p)
		}
	}
	p.readNewest(ctx)
	p.Elapsed = time.Since(began)
	p.conclude(r, r.viewName())
	return p, nil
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
		r.Query.Del("opened")
		r.Query.Set("after", "") // All records of the new topic are new.
	}
	selected, err := newSelection(r, maxTailMiB)
	if err != nil {
		return nil, err
	}
	p := newRecordsPage(ctx, r, selected)
	defer p.Scan.Close()
	p.Following = true
	p.Next = p.nextPoll(r)
	p.readNewest(ctx)
	r.warn(errors.Join(p.missing, p.Scan.Err(), p.undecodedWarning()))
	return p, nil
}

// nextPoll returns the address at which a tail goes on. While a partition has never answered, the address
// also says when the tail was opened.
func (p *recordsPage) nextPoll(r *request) string {
	after := p.advance(p.after, p.Scan.Ranges, endOf)
	link := p.pageLink(r, "tail", "after", after)
	opened := p.opened
	if isFirstPage := !r.Query.Has("after"); isFirstPage {
		opened = r.Now.UnixMilli()
	}
	if opened > 0 && slices.Contains(after, kafkaquery.Unknown) {
		link += fmt.Sprintf("&opened=%d", opened)
	}
	return link
}
