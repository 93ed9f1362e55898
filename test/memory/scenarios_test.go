//go:build processes

package memory

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/test/suite"
)

// runAndCheck calls fn unless the node failed to start, and then stops and checks the node.
func runAndCheck(n *node, err error, fn func() error) error {
	if err != nil {
		return err
	}
	err = fn()
	return errors.Join(err, n.finish())
}

var smallLog = map[string]string{"segment.bytes": "16777216", "retention.bytes": "33554432"}

// flood offers produce requests of 256 KiB on all connections as fast as the machine can.
func flood(e *suite.Env) error {
	const partitions = 16
	n, err := start(e, partitions, smallLog, "log.retention.check.interval.ms=1000",
		"log.initial.task.delay.ms=1000", "log.segment.delete.delay.ms=1000")
	return runAndCheck(n, err, func() error {
		var done, replies atomic.Int64
		var wg sync.WaitGroup
		errs := make(chan error, *floodConns)
		until := time.Now().Add(time.Duration(*seconds) * time.Second)
		for i := range *floodConns {
			frame, err := produceFrame(int32(i%partitions), 256<<10)
			if err != nil {
				return err
			}
			c, err := dial(n.addr)
			if err != nil {
				return fmt.Errorf("connection %d: %w", i, err)
			}
			wg.Go(func() {
				if err := sendUntil(c, frame, until, &done, &replies); err != nil {
					errs <- fmt.Errorf("connection %d: %w", i, err)
				}
			})
		}
		wg.Wait()
		fmt.Printf("  %d connections, %.2f GB/s taken and acknowledged, %d requests\n", *floodConns,
			float64(done.Load())/float64(*seconds)/1e9, replies.Load())
		select {
		case err := <-errs:
			return err
		default:
			return nil
		}
	})
}

// sendUntil repeats a frame until a deadline, with five requests in flight.
func sendUntil(c *client, frame []byte, until time.Time, done, replies *atomic.Int64) error {
	defer c.close()
	_ = c.SetDeadline(until.Add(30 * time.Second))
	ahead := make(chan struct{}, 5)
	failed := make(chan error, 1)
	go func() {
		buf := make([]byte, 4096)
		for range ahead {
			if _, err := c.skip(buf); err != nil {
				failed <- err
				c.close()
				return
			}
			replies.Add(1)
		}
		failed <- nil
	}()
	for time.Now().Before(until) {
		select {
		case ahead <- struct{}{}:
		case err := <-failed:
			return err
		}
		if _, err := c.Write(frame); err != nil {
			close(ahead)
			return errors.Join(err, <-failed)
		}
		done.Add(int64(len(frame)))
	}
	close(ahead)
	return <-failed
}

// idle starts a node, and opens many connections that send the given bytes and nothing more.
func idle(e *suite.Env, what string, send []byte) error {
	n, err := start(e, 1, smallLog, "connections.max.idle.ms=30000")
	return runAndCheck(n, err, func() error { return n.awaitIdleClosed(*idleConns, what, send) })
}

// awaitIdleClosed opens many connections that send the given bytes and nothing more, and waits until the node
// has closed them all.
func (n *node) awaitIdleClosed(many int, what string, send []byte) error {
	var conns []*client
	began := time.Now()
	for i := range many {
		c, err := dial(n.addr)
		if err != nil {
			return fmt.Errorf("connection %d: %w", i, err)
		}
		defer c.close()
		conns = append(conns, c)
		if _, err := c.Write(send); err != nil {
			return fmt.Errorf("connection %d: %w", i, err)
		}
	}
	made := time.Since(began)
	time.Sleep(2 * time.Second)
	fmt.Printf("  %d %s in %.1f s: RSS %d MiB, %d bytes a connection\n", len(conns), what, made.Seconds(),
		n.residentBytes()>>20, (n.residentBytes()-20<<20)/int64(len(conns)))
	for i, c := range conns {
		_ = c.SetReadDeadline(time.Now().Add(2 * time.Minute))
		var b [1]byte
		if _, err := c.Read(b[:]); err != nil && !errors.Is(err, io.EOF) && !reset(err) {
			return fmt.Errorf("connection %d wasn't closed: %w", i, err)
		}
	}
	fmt.Printf("  all closed after %.1f s; RSS %d MiB\n", time.Since(began).Seconds(), n.residentBytes()>>20)
	return nil
}

func reset(err error) bool { return err != nil && bytes.Contains([]byte(err.Error()), []byte("reset")) }

// silent opens connections that send nothing.
func silent(e *suite.Env) error { return idle(e, "silent connections", nil) }

// half sends frames that announce 100 MB and stop early.
func half(e *suite.Env) error {
	frame, err := produceFrame(0, 20000)
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint32(frame, 100<<20)
	for _, size := range []int{600, 6000, 20000} {
		if err := idle(e, fmt.Sprintf("frames of 100 MB that stop after %d "+
			"bytes", size), frame[:size]); err != nil {
			return err
		}
	}
	return nil
}

// halfCost measures the resident memory that 2,000 half-sent frames add.
func halfCost(e *suite.Env) error {
	const frames, allowed = 2000, 50 << 20
	frame, err := produceFrame(0, 1_000_000)
	if err != nil {
		return err
	}
	for _, c := range []struct{ announced, sent int }{
		{1_000_000, 600}, {1_000_000, 20_000}, {1_000_000, 500_000}, {100 << 20, 20_000}, {100 << 20, 500_000},
	} {
		binary.BigEndian.PutUint32(frame, uint32(c.announced))
		n, startErr := start(e, 1, smallLog, "queued.max.request.bytes=268435456") // as without a memory limit
		err = errors.Join(err, runAndCheck(n, startErr, func() error {
			added, err := n.residentGrowth(frames, frame[:c.sent])
			fmt.Printf("  %d frames of %d bytes that stop after %d add %.1f MiB\n", frames, c.announced, c.sent,
				float64(added)/(1<<20))
			if err == nil && added >= allowed {
				err = fmt.Errorf("half-sent frames add %d MiB", added>>20)
			}
			return err
		}))
	}
	return err
}

// residentGrowth sends the same bytes on many new connections, and returns by how much the node's peak
// resident memory exceeds what it had before.
func (n *node) residentGrowth(conns int, send []byte) (int64, error) {
	before := n.residentBytes()
	for i := range conns {
		c, err := dial(n.addr)
		if err != nil {
			return 0, fmt.Errorf("connection %d: %w", i, err)
		}
		defer c.close()
		if _, err := c.Write(send); err != nil {
			return 0, fmt.Errorf("connection %d: %w", i, err)
		}
	}
	time.Sleep(3 * time.Second)
	return n.peakBytes() - before, nil
}

// halfLarge sends frames that stop after more than a socket's buffer holds. Producers of 1 MB must be served
// meanwhile, whether they connected before or after.
func halfLarge(e *suite.Env) error {
	n, err := start(e, 1, smallLog, "connections.max.idle.ms=20000", "log.retention.check.interval.ms=1000",
		"log.initial.task.delay.ms=1000", "log.segment.delete.delay.ms=1000")
	return runAndCheck(n, err, func() error {
		frame, err := produceFrame(0, 1_000_000)
		if err != nil {
			return err
		}
		known, late := &producers{name: "known"}, &producers{name: "new"}
		known.join(n, frame)
		time.Sleep(2 * time.Second)
		known.count.Store(0)
		began := time.Now()
		time.AfterFunc(5*time.Second, func() { late.join(n, frame) })
		send := bytes.Clone(frame[:300_000])
		binary.BigEndian.PutUint32(send, 100<<20)
		err = n.awaitIdleClosed(*idleConns/2, "frames of 100 MB that stop after 300000 bytes", send)
		return errors.Join(err, known.stopAndCheck(time.Since(began)), late.stopAndCheck(time.Since(began)-5*time.Second))
	})
}

// producers are ten clients that each send a frame ten times a second, or as fast as they are answered.
type producers struct {
	name  string
	count atomic.Int64
	worst atomic.Int64 // ms until an answer
	stop  atomic.Bool
	wg    sync.WaitGroup
	errs  [10]error
}

func (w *producers) join(n *node, frame []byte) {
	for i := range w.errs {
		w.wg.Go(func() { w.errs[i] = w.produce(n, frame) })
	}
}

func (w *producers) produce(n *node, frame []byte) error {
	c, err := dial(n.addr)
	if err != nil {
		return err
	}
	defer c.close()
	buf := make([]byte, 4096)
	for !w.stop.Load() {
		began := time.Now()
		_ = c.SetDeadline(began.Add(time.Minute))
		if _, err := c.Write(frame); err != nil {
			return err
		}
		if _, err := c.skip(buf); err != nil {
			return err
		}
		w.count.Add(1)
		w.worst.Store(max(w.worst.Load(), time.Since(began).Milliseconds()))
		time.Sleep(time.Until(began.Add(100 * time.Millisecond)))
	}
	return nil
}

// stopAndCheck stops the producers after some time, and checks how much they wrote.
func (w *producers) stopAndCheck(had time.Duration) error {
	w.stop.Store(true)
	w.wg.Wait()
	share := float64(w.count.Load()) / (had.Seconds() * 10 * float64(len(w.errs)))
	fmt.Printf("  %s producers of 1 MB got %.0f %% of what they had through; the slowest answer took %d ms\n",
		w.name, 100*share, w.worst.Load())
	err := errors.Join(w.errs[:]...)
	if share < 0.25 {
		return errors.Join(fmt.Errorf("%s producers got next to nothing through", w.name), err)
	}
	return err
}

// fill produces megabytes to every partition.
func fill(n *node, partitions int32, bytes, size int) error {
	c, err := dial(n.addr)
	if err != nil {
		return err
	}
	defer c.close()
	buf := make([]byte, 4096)
	for p := range partitions {
		frame, err := produceFrame(p, size)
		if err != nil {
			return err
		}
		for sent := 0; sent < bytes; sent += len(frame) {
			if _, err := c.Write(frame); err != nil {
				return err
			}
			if _, err := c.skip(buf); err != nil {
				return err
			}
		}
	}
	return nil
}

// fetchWithoutReading sends fetches on some connections, reads nothing for a while, and then reads some
// replies on each.
func fetchWithoutReading(n *node, conns, requests, read int, frame []byte) error {
	var all []*client
	for range conns {
		c, err := dial(n.addr)
		if err != nil {
			return err
		}
		defer c.close()
		all = append(all, c)
		for range requests {
			if _, err := c.Write(frame); err != nil {
				return err
			}
		}
	}
	time.Sleep(10 * time.Second)
	fmt.Printf("  %d readers with %d replies due each read nothing: RSS %d MiB\n", conns, requests, n.residentBytes()>>20)
	buf := make([]byte, 1<<20)
	total, cut := 0, 0
	for _, c := range all {
		_ = c.SetReadDeadline(time.Now().Add(60 * time.Second))
		for range read {
			got, err := c.skip(buf)
			total += got
			if err != nil {
				cut++ // To free memory, the node may close connections that read nothing.
				break
			}
		}
	}
	fmt.Printf("  then read: %d MB; %d of %d readers were closed meanwhile\n", total/1_000_000, cut, conns)
	if total == 0 {
		return errors.New("nothing was readable")
	}
	return nil
}

// slow has consumers that each leave 1 GB of replies unread. The replies are large ranges, which stay in
// their files.
func slow(e *suite.Env) error {
	n, err := start(e, 1, nil)
	return runAndCheck(n, err, func() error {
		if err := fill(n, 1, 100<<20, 900<<10); err != nil {
			return err
		}
		return fetchWithoutReading(n, 20, 20, 20, fetchFrame(1, 50<<20, 50<<20))
	})
}

// slowCopied is slow with replies of many small ranges, which are copied.
func slowCopied(e *suite.Env) error {
	n, err := start(e, 500, nil)
	return runAndCheck(n, err, func() error {
		if err := fill(n, 500, 30<<10, 30<<10); err != nil {
			return err
		}
		return fetchWithoutReading(n, 200, 70, 2, fetchFrame(500, 32<<10, 50<<20))
	})
}

// bodies sends requests that are small on the wire and large in memory.
func bodies(e *suite.Env) error {
	n, err := start(e, 1, smallLog)
	return runAndCheck(n, err, func() error {
		req := kmsg.NewPtrMetadataRequest()
		req.Version = 9
		for i := range *limit / 256 / 8 {
			t := kmsg.NewMetadataRequestTopic()
			t.Topic = new(strconv.FormatInt(i+36*36*36, 36))
			req.Topics = append(req.Topics, t)
		}
		frame := (&client{}).frame(req)
		fmt.Printf("  20 Metadata requests of %d topics, %d bytes\n", len(req.Topics), len(frame))
		var wg sync.WaitGroup
		var served, closed atomic.Int64
		for range 20 {
			c, err := dial(n.addr)
			if err != nil {
				return err
			}
			wg.Go(func() {
				defer c.close()
				_ = c.SetDeadline(time.Now().Add(60 * time.Second))
				_, err := c.Write(frame)
				if err == nil {
					_, err = c.skip(make([]byte, 1<<16))
				}
				if err != nil {
					closed.Add(1)
					return
				}
				served.Add(1)
			})
		}
		wg.Wait()
		fmt.Printf("  %d served, %d closed\n", served.Load(), closed.Load())
		return nil
	})
}

// packed sends batches of a few kilobytes that decompress to much more than the node may use, and to a good
// part of it.
func packed(e *suite.Env) error {
	n, err := start(e, 1, smallLog)
	return runAndCheck(n, err, func() error {
		var frames [][]byte
		for _, size := range []int{2 * int(*limit), int(*limit) / 16} {
			frame, err := compressedFrame(0, size)
			if err != nil {
				return err
			}
			fmt.Printf("  100 connections send 10 batches of %d bytes that decompress to %d\n", len(frame), size)
			frames = append(frames, frame)
		}
		var wg sync.WaitGroup
		var replies atomic.Int64
		for i := range 200 {
			c, err := dial(n.addr)
			if err != nil {
				return err
			}
			wg.Go(func() {
				defer c.close()
				_ = c.SetDeadline(time.Now().Add(60 * time.Second))
				buf := make([]byte, 4096)
				for range 10 {
					if _, err := c.Write(frames[i%2]); err != nil {
						return
					}
					if _, err := c.skip(buf); err != nil {
						return
					}
					replies.Add(1)
				}
			})
		}
		wg.Wait()
		fmt.Printf("  %d of 2000 answered\n", replies.Load())
		if replies.Load() < 2000 {
			return errors.New("not all were answered")
		}
		return nil
	})
}
