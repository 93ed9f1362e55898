package wire

import (
	"cmp"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Buffers come in size classes: four small ones, then four to each power of two, so that a frame never
// takes more than a quarter above its size.
const (
	smallBuffer = 4 << 10
	busyBuffer  = 256 << 10 // what a busy connection reads at once: a few batches, well inside a core's cache
	smallOnes   = 4
	classes     = smallOnes + 4*14
)

type buffer struct {
	b     []byte
	class int
}

var bufferPools [classes]sync.Pool

// classOf is the smallest class of at least n bytes.
func classOf(n int) (class, size int) {
	size = smallBuffer
	for class < smallOnes {
		if n <= size {
			return class, size
		}
		class, size = class+1, size*4
	}
	top := bits.Len(uint(n-1)) - 1 // 2^top < n <= 2^(top+1), for n not a power of two itself
	quarter := 1 << (top - 2)
	k := (n - 1<<top + quarter - 1) / quarter // 1..4
	return smallOnes + 4*(top-18) + k - 1, 1<<top + k*quarter
}

func newBuffer(n int) *buffer {
	class, size := classOf(n)
	if b, ok := bufferPools[class].Get().(*buffer); ok {
		return b
	}
	return &buffer{make([]byte, size), class}
}

func (b *buffer) free() { bufferPools[b.class].Put(b) }

// memory bounds what requests and replies hold, all connections together. At the bound connections wait in
// line before they take more: the node reads slower instead of growing. One of a line may overdraw: half-read
// frames that hold everything could otherwise wait for each other for ever.
type memory struct {
	limit   int64
	used    atomic.Int64
	waiting atomic.Int32
	replies atomic.Int64 // what of used is for replies
	doubted atomic.Int64 // and what for doubtful frames: see makeRoom

	mu    sync.Mutex
	lines [2]line // who waits: first for doubtful frames, which can't take more than their half
}

// line is who waits, the next one last.
type line struct {
	conns []*Conn
	over  *Conn // who overdraws
}

// wait is a connection's place in a line.
type wait struct {
	turn  int64
	n     int
	over  *line // set if what it got is an overdraft
	ready chan bool
}

// plenty tells that memory is far from short.
func (m *memory) plenty() bool { return m.used.Load() < m.limit/4 }

// roomy tells that there may be memory for reading ahead. The other half is for frames that have begun.
func (m *memory) roomy() bool { return m.used.Load() < m.limit/2 }

// try takes n bytes if they are there and nobody waits for them.
func (m *memory) try(n int) bool { return m.waiting.Load() == 0 && within(&m.used, n, m.limit) }

// within adds n to sum unless that gets larger than limit. It never counts what is refused: that would refuse
// others.
func within(sum *atomic.Int64, n int, limit int64) bool {
	for {
		was := sum.Load()
		if was+int64(n) > limit {
			return false
		}
		if sum.CompareAndSwap(was, was+int64(n)) {
			return true
		}
	}
}

// fits takes n bytes for c if they are there. The caller holds mu.
func (m *memory) fits(c *Conn, n int) bool {
	doubtful := c.doubted.Load() > 0
	if doubtful && m.doubted.Load()+int64(n) > m.limit/2 || !within(&m.used, n, m.limit) {
		return false
	}
	if doubtful {
		c.doubt(n)
	}
	return true
}

// take takes n bytes for c, on its goroutine, waiting for them if it must. False: the connection died
// meanwhile.
func (m *memory) take(c *Conn, n int) bool {
	if c.doubted.Load() == 0 && m.try(n) {
		return true
	}
	asked := c.srv.ticks(time.Now())
	w := &c.wait
	if w.ready == nil {
		w.ready = make(chan bool, 1)
	}
	w.n, w.turn, w.over = n, c.since(asked), nil
	c.queuedAt.Store(asked)
	c.queued.Store(true)
	m.mu.Lock()
	l := c.line()
	i, _ := slices.BinarySearchFunc(l.conns, w.turn, func(other *Conn, turn int64) int {
		return cmp.Compare(turn, other.wait.turn)
	})
	l.conns = slices.Insert(l.conns, i, c)
	m.waiting.Add(1)
	m.grant()
	m.mu.Unlock()
	ok := <-w.ready
	c.last.Store(c.srv.ticks(time.Now())) // it was the node that took its time
	c.frameAt.Add(c.last.Load() - asked)
	c.waited.Add(c.last.Load() - asked)
	c.queued.Store(false)
	if w.over != nil {
		c.over = w.over
	}
	return ok
}

// line is where c stands in line. Who overdraws stays where it does.
func (c *Conn) line() *line {
	switch {
	case c.over != nil:
		return c.over
	case c.doubted.Load() > 0:
		return &c.srv.mem.lines[0]
	}
	return &c.srv.mem.lines[1]
}

// since orders a line: by when c asked. Doubtful frames go by when they began, and those of which much is
// missing as if that had been later, by a second for each megabyte: who needs little finishes first, and
// gives back.
func (c *Conn) since(asked int64) int64 {
	switch {
	case c.over != nil:
		return 0
	case c.doubted.Load() > 0:
		return c.began() + c.frameLeft.Load()>>10
	}
	return asked
}

// grant serves the lines as far as there is memory. The caller holds mu.
func (m *memory) grant() {
	m.serve(0)
	m.serve(1)
}

// serve is grant for line i.
func (m *memory) serve(i int) {
	for l := &m.lines[i]; len(l.conns) > 0; {
		c := l.conns[len(l.conns)-1]
		dead := c.dead.Load()
		if !dead && !m.fits(c, c.wait.n) && !m.overdraw(c, i) {
			return
		}
		l.conns = slices.Delete(l.conns, len(l.conns)-1, len(l.conns))
		m.waiting.Add(-1)
		c.wait.ready <- !dead
	}
}

// overdraw lets c, the first of line i, have what isn't there, unless another overdraws. While that is one
// with a doubtful frame, which may stand still, one of the other line may besides, by little.
func (m *memory) overdraw(c *Conn, i int) bool {
	l, other := &m.lines[i], &m.lines[1-i]
	if l.over != c && (l.over != nil || other.over != nil && (i == 0 || c.wait.n > atOnce)) {
		return false
	}
	l.over, c.wait.over = c, l
	m.used.Add(int64(c.wait.n))
	if c.doubted.Load() > 0 {
		c.doubt(c.wait.n)
	}
	return true
}

// force takes n bytes without asking: for the smallest buffers, whose number max.connections bounds, and
// for replies that are there already.
func (m *memory) force(n int) { m.used.Add(int64(n)) }

func (m *memory) give(n int) {
	m.used.Add(-int64(n))
	if m.waiting.Load() > 0 {
		m.mu.Lock()
		m.grant()
		m.mu.Unlock()
	}
}

// settle ends the overdraft of a line. The other line may overdraw first: doubtful frames that do so one
// after the other would keep those who need much from it for ever.
func (m *memory) settle(l *line) {
	m.mu.Lock()
	l.over = nil
	if l == &m.lines[0] {
		m.serve(1)
	}
	m.grant()
	m.mu.Unlock()
}

// poke lets the dead out of the lines.
func (m *memory) poke() {
	if m.waiting.Load() == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range m.lines {
		m.lines[i].conns = slices.DeleteFunc(m.lines[i].conns, func(c *Conn) bool {
			if !c.dead.Load() {
				return false
			}
			m.waiting.Add(-1)
			c.wait.ready <- false
			return true
		})
	}
	m.grant()
}
