package cluster

import (
	"fmt"
	"math"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// Client is a client process that is started again whenever it exits, as a supervisor would.
type Client struct {
	t         testing.TB
	process   *launch.Process
	env, args []string
	done      chan struct{} // closed when the supervising goroutine has ended

	mu            sync.Mutex // held to start or signal the process
	stopping      bool
	starts, kills int
}

// StartClient starts a command with further environment variables. It is stopped when the test ends.
func StartClient(e *suite.Env, name string, env []string, args ...string) *Client {
	c := &Client{t: e.T, process: e.NewProcess(name), env: env, args: args}
	c.Start()
	e.T.Cleanup(c.Stop)
	return c
}

// Start starts a client again after Stop.
func (c *Client) Start() {
	c.stopping, c.done = false, make(chan struct{})
	go func() {
		defer close(c.done)
		for ; c.spawn(); time.Sleep(200 * time.Millisecond) {
			_ = c.process.Wait(math.MaxInt64)
		}
	}()
}

func (c *Client) spawn() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopping {
		return false
	}
	c.starts++
	err := c.process.Spawn(c.env, c.args...)
	if err != nil {
		c.t.Errorf("%s does not start: %v", c.process.Name, err)
	}
	return err == nil
}

// Kill sends SIGKILL to the running process. The client is then started again.
func (c *Client) Kill() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.process.Signal(syscall.SIGKILL) == nil {
		c.kills++
	}
}

// Stop kills the client and does not start it again.
func (c *Client) Stop() {
	c.mu.Lock()
	c.stopping = true
	c.mu.Unlock()
	c.Kill()
	<-c.done
}

// String tells how often a stopped client was started and killed.
func (c *Client) String() string {
	return fmt.Sprintf("%s: started %d times, killed %d times", c.process.Name, c.starts, c.kills)
}
