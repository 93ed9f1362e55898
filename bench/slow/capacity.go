//go:build linux

package slow

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// Capacity measures the link, which takes about two seconds for each new round trip.
func (m *Machine) Capacity(ctx context.Context, roundTrip time.Duration) (Capacity, error) {
	if c, ok := m.capacities[roundTrip]; ok {
		return c, nil
	}
	restore := m.Apply(Conditions{RoundTrip: roundTrip})
	defer restore()
	largest, _, errRead := LargestSendBuffer()
	one, errOne := measureRate(ctx, 1, roundTrip)
	all, errAll := measureRate(ctx, manyConnections, roundTrip)
	if err := errors.Join(errRead, errOne, errAll); err != nil {
		return Capacity{}, fmt.Errorf("measuring the link: %w", err)
	}
	m.capacities[roundTrip] = Capacity{Window: float64(largest) / 1e6 / roundTrip.Seconds(), One: one, All: all}
	return m.capacities[roundTrip], nil
}

// LargestSendBuffer returns the largest send buffer that a socket can have, and the size to request for it.
// That is -1 if the kernel's own sizing reaches it.
func LargestSendBuffer() (bytes, request int, err error) {
	var least, initial, automatic int
	sizes, errRead := os.ReadFile("/proc/sys/net/ipv4/tcp_wmem")
	_, errScan := fmt.Sscan(string(sizes), &least, &initial, &automatic)
	limit, _ := os.ReadFile("/proc/sys/net/core/wmem_max") // Older kernels hide it in a network namespace.
	_, _ = fmt.Sscan(string(limit), &request)
	if 2*request > automatic { // Linux doubles the request.
		return 2 * request, request, nil
	}
	return automatic, -1, errors.Join(errRead, errScan)
}

// measureRate returns the MB/s of that many connections, after their slow start.
func measureRate(ctx context.Context, connections int, roundTrip time.Duration) (float64, error) {
	var config net.ListenConfig
	config.SetMultipathTCP(false)
	listener, err := config.Listen(ctx, "tcp4", ":0")
	if err != nil {
		return 0, err
	}
	defer func() { _ = listener.Close() }()
	var running sync.WaitGroup
	defer running.Wait()
	var sent, received atomic.Int64
	address := net.JoinHostPort(FarHost, fmt.Sprint(listener.Addr().(*net.TCPAddr).Port))
	for range connections {
		sender, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return 0, err
		}
		defer sender.Close()
		receiver, err := listener.Accept()
		if err != nil {
			return 0, err
		}
		defer receiver.Close()
		running.Go(func() { transfer(sender.Write, &sent) })
		running.Go(func() { transfer(receiver.Read, &received) })
	}
	time.Sleep(20 * roundTrip)
	start, before := time.Now(), received.Load()
	time.Sleep(500 * time.Millisecond)
	return float64(received.Load()-before) / 1e6 / time.Since(start).Seconds(), nil
}

// transfer reads or writes until the connection closes.
func transfer(move func([]byte) (int, error), total *atomic.Int64) {
	buffer := make([]byte, 256<<10)
	for n, err := move(buffer); err == nil; n, err = move(buffer) {
		total.Add(int64(n))
	}
}
