package access

import (
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestAWrongPasswordDelaysOnlyItsSender(t *testing.T) {
	const requests = 320
	here, elsewhere := netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.3")
	for name, c := range map[string]struct {
		login      func(i int) (name, password string)
		unaffected []sender
		delays     int // until the last refusal
	}{
		"an outdated password": {
			func(int) (string, string) { return "ann", "old" },
			[]sender{{here, "ann"}, {here, "bob"}, {elsewhere, "ann"}},
			1,
		},
		"many passwords": {
			func(i int) (string, string) { return "ann", fmt.Sprint(i) },
			[]sender{{here, "bob"}, {elsewhere, "ann"}},
			requests / checksPerSender,
		},
		"many names": {
			func(i int) (string, string) { return fmt.Sprint(i), "old" },
			[]sender{{elsewhere, "1"}},
			requests / checksPerAddress,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			gate := &Gate{Password: func(name, password string, _ netip.Addr) *User {
				if password != "right" {
					return nil
				}
				return &User{Name: name}
			}}
			began := time.Now()
			var refused sync.WaitGroup
			for i := range requests {
				refused.Go(func() {
					user, password := c.login(i)
					if gate.checkPassword(t.Context(), user, password, here) != nil {
						t.Errorf("%s: a wrong password is admitted", name)
					}
				})
			}
			synctest.Wait()
			for _, s := range c.unaffected {
				user := gate.checkPassword(t.Context(), s.name, "right", s.address)
				if user == nil || time.Since(began) > 0 {
					t.Errorf("%s: %v gets %v after %v", name, s, user, time.Since(began))
				}
			}
			refused.Wait()
			if got := time.Since(began); got != time.Duration(c.delays)*failureDelay {
				t.Errorf("%s: the refusals took %v", name, got)
			}
		})
	}
}
