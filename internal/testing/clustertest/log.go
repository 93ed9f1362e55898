package clustertest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
)

var streamLog = flag.Bool("cluster.log", false, "print the nodes' logs as they are written")

// maxLogLines bounds the log. The oldest lines go first.
const maxLogLines = 20_000

// sharedLog is the output of all nodes, in order. Each line starts with its source.
type sharedLog struct {
	mu      sync.Mutex
	lines   []string
	observe func(line string)
}

func (l *sharedLog) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines[len(l.lines)/maxLogLines:], line)
	if l.observe != nil {
		l.observe(line)
	}
	if *streamLog {
		fmt.Fprint(os.Stderr, line)
	}
}

func (l *sharedLog) text(prefix string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var b strings.Builder
	for _, line := range l.lines {
		if strings.HasPrefix(line, prefix) {
			b.WriteString(line)
		}
	}
	return b.String()
}

// processLog is one process's output. What its goroutines say after a crash is dropped.
type processLog struct {
	node  *Node
	alive context.Context
}

func (l processLog) Write(line []byte) (int, error) {
	if l.alive.Err() == nil {
		l.node.cluster.log.add(l.node.Host + " " + string(line))
	}
	return len(line), nil
}

// Logf adds a line of the test's own to the nodes' logs.
func (c *Cluster) Logf(format string, args ...any) {
	c.log.add(fmt.Sprintf("test  [%s] %s\n", time.Now().Format("15:04:05,000"), fmt.Sprintf(format, args...)))
}

// Log returns what the node has logged, across restarts.
func (n *Node) Log() string { return n.cluster.log.text(n.Host + " ") }
