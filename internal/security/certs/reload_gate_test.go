package certs_test

import (
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
)

func TestHandshakesWaitForAReloadUnlessItHangs(t *testing.T) {
	for delay, want := range map[time.Duration]string{time.Millisecond: "new", time.Minute: "old"} {
		synctest.Test(t, func(t *testing.T) {
			ca := certtest.NewCA(t)
			store := ca.Issue("old")
			p := must(certs.New(certs.Options{KeyStore: store}))
			p.SetUse(func() certs.Use {
				time.Sleep(delay)
				return certs.Use{}
			})
			check(os.Rename(ca.Issue("new").Path, store.Path))
			var first sync.WaitGroup
			first.Go(func() { p.Leaf() })
			synctest.Wait()
			if got := p.Leaf().Subject.CommonName; got != want {
				t.Errorf("during a reload of %v, a handshake gets the %s certificate", delay, got)
			}
			first.Wait()
		})
	}
}

func TestReloadErrorWaitsForAReloadInProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := certtest.NewCA(t)
		store := ca.Issue("old")
		p := must(certs.New(certs.Options{KeyStore: store}))
		check(os.Remove(store.Path))
		if p.ReloadError() == nil {
			t.Fatal("a missing store is not reported")
		}
		p.SetUse(sync.OnceValue(func() certs.Use {
			time.Sleep(time.Second) // Handshakes do not wait this long.
			return certs.Use{}
		}))
		check(os.Rename(ca.Issue("new").Path, store.Path))
		time.Sleep(time.Second)
		var handshake sync.WaitGroup
		handshake.Go(func() { p.Leaf() })
		synctest.Wait()
		expect(t, p.ReloadError(), "<nil>")
		handshake.Wait()
	})
}

func TestReloadErrorSeesAChangeJustAfterAHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := certtest.NewCA(t)
		store := ca.Issue("old")
		p := must(certs.New(certs.Options{KeyStore: store}))
		p.AcceptConfig()
		check(os.Rename(ca.Issue("new").Path, store.Path))
		expect(t, p.ReloadError(), "<nil>")
		if got := p.Leaf().Subject.CommonName; got != "new" {
			t.Errorf("a report names the %s certificate", got)
		}
		check(os.Remove(store.Path))
		if p.ReloadError() == nil {
			t.Error("a missing store is not reported")
		}
	})
}
