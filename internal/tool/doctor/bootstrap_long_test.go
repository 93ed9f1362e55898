//go:build long

package doctor

import (
	"context"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/security/tlsinfo"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

func TestHungBootstrapServers(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 3}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1, 2, 3})
		c.Net.Hang("hung", 9092, 9093)
		c.Net.SetName("all", "hung", "node1")
		p := newHealthyNode(t)
		p.host.Network, p.host.SendRequest = c.Net.Host(clustertest.ClientHost), sendKafkaRequest
		p.host.Now = func() time.Time { return time.Now().AddDate(27, 0, 0) } // Virtual time begins in 2000.
		examine := func(bootstrap string) *Report {
			return Run(t.Context(), &Options{Bootstrap: bootstrap, Host: &p.host})
		}
		for _, bootstrap := range []string{"hung:9092,node1:9092,node2:9092", "node1:9092, hung:9092", "all:9092"} {
			for range 5 { // franz-go would choose a seed at random.
				r := examine(bootstrap)
				if r.has(Error, "", "", "") || !strings.Contains(strings.Join(r.Checked, "\n"), "3 brokers") ||
					r.has(Warning, "cluster", "does not answer", "") != strings.Contains(bootstrap, "hung") {
					t.Fatalf("bootstrap %s: Run() = %+v; want no errors, 3 brokers checked, and a warning exactly if the list names the hung server",
						bootstrap, r)
				}
			}
		}
		if r := examine("hung:9092"); !r.has(Error, "cluster", "metadata request", "") {
			t.Errorf("only a hung server: %+v", r)
		}
		x := newExamination(&Options{Host: &p.host})
		if _, err := x.sendRequest(t.Context(), x.controllerNetwork(), "all:9093", controllersRequest()); err != nil {
			t.Errorf("a name for all controllers: %v", err)
		}
		time.Sleep(time.Minute) // Abandoned connection attempts end.
	})
}

func TestBootstrapServerThatRejectsBesideOneThatAccepts(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 1}, func(t *testing.T, c *clustertest.Cluster) {
		closer, err := c.Net.Host("other").Listen(":9092")
		if err != nil {
			t.Fatal(err)
		}
		defer closer.Close()
		go func() { // It answers as a listener that requires TLS does.
			for conn, err := closer.Accept(); err == nil; conn, err = closer.Accept() {
				_, _ = conn.Write([]byte(tlsinfo.MismatchAlert))
				time.AfterFunc(time.Second, func() { conn.Close() })
			}
		}()
		p := newHealthyNode(t)
		p.host.Network, p.host.SendRequest = c.Net.Host(clustertest.ClientHost), sendKafkaRequest
		for _, bootstrap := range []string{"other:9092,node1:9092", "node1:9092,other:9092"} {
			r := Run(t.Context(), &Options{Bootstrap: bootstrap, Host: &p.host})
			if !r.has(Error, "security", "TLS", "") || !strings.Contains(strings.Join(r.Checked, "\n"), "1 broker") {
				t.Errorf("bootstrap %s: Run() = %+v; want an error about TLS, and 1 broker checked",
					bootstrap, r)
			}
		}
		time.Sleep(time.Minute) // Abandoned connection attempts end.
	})
}

func TestDeadBootstrapServers(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 1}, func(t *testing.T, c *clustertest.Cluster) {
		p := newHealthyNode(t)
		p.host.Network, p.host.SendRequest = c.Net.Host(clustertest.ClientHost), sendKafkaRequest
		p.host.Now = func() time.Time { return time.Now().AddDate(27, 0, 0) } // Virtual time begins in 2000.
		p.host.TryDial = func(_ context.Context, addr string) error {
			if strings.HasPrefix(addr, "gone") {
				return syscall.ECONNREFUSED
			}
			return nil
		}
		for _, test := range []struct {
			bootstrap string
			strict    bool
			want      int
		}{
			{"gone1:9092,node1:9092,gone2:9092", false, 0},
			{"gone1:9092,node1:9092,gone2:9092", true, 2},
			{"gone1:9092,gone2:9092", false, 2},
		} {
			r := Run(t.Context(), &Options{Bootstrap: test.bootstrap, Strict: test.strict, Host: &p.host})
			has := func(addr string) bool {
				return slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Where == addr })
			}
			if r.ExitCode() != test.want || !has("gone1:9092") || !has("gone2:9092") {
				t.Errorf("%+v: exit code %d; want a finding for each address in %+v", test, r.ExitCode(), r.Findings)
			}
		}
	})
}
