package doctor

import (
	"context"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/zookeeper/security"
)

// Volume is the file system that a folder is on.
type Volume struct {
	Kind        string // ext4, nfs, ...; 0x... when it has no known name
	Free, Total uint64 // bytes, free to who asks
	FreeFiles   uint64
	Files       uint64 // 0: the file system doesn't count them
	ReadOnly    bool
}

// Host is what checks ask of the machine and the network.
type Host struct {
	Network  transport.Network // to ZooKeeper and Kafka; nil: the operating system's
	FS       vfs.FS
	Now      func() time.Time
	Getenv   func(string) string
	Hostname func() (string, error) // fully qualified: what a listener without a host advertises
	Lookup   func(ctx context.Context, name string) ([]string, error)
	Dial     func(ctx context.Context, addr string) error
	Listen   func(addr string) error
	Date     func(ctx context.Context, addr string) (time.Time, error) // by an HTTP server's clock
	// AskVote asks an election port for its vote.
	AskVote func(ctx context.Context, addr string, q *security.Quorum) (jute.Notification, error)
	// Ask sends one Kafka request.
	Ask func(ctx context.Context, via transport.Network, addr string, req kmsg.Request) (kmsg.Response, error)

	Descriptors func() (uint64, error)                            // how many files a process may have open
	Synced      func() (bool, error)                              // the clock is kept by a time service
	Volume      func(path string) (Volume, error)                 // of an existing folder
	Writable    func(path string) error                           // may this user write there
	Holder      func(file string) (pid int, held bool, err error) // of a lock file
	Process     func(pid int) string                              // its command line, if it can be seen
}

func (h *Host) network() transport.Network {
	if h.Network == nil {
		return transport.OS()
	}
	return h.Network
}

const dialTimeout = 3 * time.Second

// ThisHost asks the machine this runs on.
func ThisHost() *Host {
	return &Host{
		FS: vfs.OS(), Now: time.Now, Getenv: os.Getenv, Hostname: sync.OnceValues(fullHostName),
		Lookup: net.DefaultResolver.LookupHost, Dial: dial, Listen: listen, Date: date,
		Descriptors: descriptors, Synced: synced, Volume: volume, Writable: writable, Holder: holder,
		Process: process, AskVote: askVote, Ask: ask,
	}
}

func fullHostName() (string, error) {
	host, err := os.Hostname()
	if err == nil { // A name that does not resolve is reported by the check of the names.
		host, _ = transport.FullName(context.Background(), net.DefaultResolver, host, "")
	}
	return host, err
}

func dial(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c, err := transport.OS().Dial(ctx, addr)
	if err != nil {
		return err
	}
	return c.Close()
}

// listen finds out whether an address is free, for the blink of an eye.
func listen(addr string) error {
	var lc net.ListenConfig
	l, err := lc.Listen(context.Background(), "tcp", addr)
	if err != nil {
		return err
	}
	return l.Close()
}

func date(ctx context.Context, addr string) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/health/live", http.NoBody)
	if err != nil {
		return time.Time{}, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return time.Time{}, err
	}
	defer resp.Body.Close()
	return http.ParseTime(resp.Header.Get("Date"))
}

func ask(ctx context.Context, via transport.Network, addr string, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	client := peer.New(peer.Config{Addr: peer.At(addr), Network: via, ClientID: "doctor"})
	defer client.Close()
	return client.Call(ctx, req)
}
