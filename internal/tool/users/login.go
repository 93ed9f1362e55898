package users

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/term"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/tool/kclient"
)

const (
	iterations       = 4096
	maxPasswordInput = 4 << 10
	// propagationTimeout limits the wait for all brokers to apply a change.
	propagationTimeout = 10 * time.Second
	propagationPoll    = 200 * time.Millisecond
)

var (
	mechanisms = map[string]kadm.ScramMechanism{
		"SCRAM-SHA-256": kadm.ScramSha256,
		"SCRAM-SHA-512": kadm.ScramSha512,
	}
	// portablePassword matches the passwords that all clients read from their files and hash alike.
	portablePassword = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[ -~]{1,256}$`)
	})
)

func (c *command) caller() Caller { return Caller{Env: c.Env, Props: c.props} }

// isCaller reports whether the command has logged in as the user whom it changes.
func (c *command) isCaller() bool { return c.caller().Name() == c.name }

func (c *command) newPassword() (string, error) {
	if !c.options.Has("stdin") {
		return rand.Text(), nil
	}
	data, err := c.readSecret()
	if err != nil {
		return "", err
	}
	text, err := textfile.Decode(data)
	password := strings.TrimRight(text, "\r\n")
	if err != nil || !portablePassword().MatchString(password) || strings.TrimSpace(password) != password {
		return "", errors.New("the password must be one line of 1 to 256 ASCII characters, without a space at either end")
	}
	return password, nil
}

func (c *command) readSecret() ([]byte, error) {
	if f, ok := c.In.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		fmt.Fprint(c.Err, "Password: ")
		defer fmt.Fprintln(c.Err)
		return term.ReadPassword(int(f.Fd()))
	}
	return io.ReadAll(io.LimitReader(c.In, maxPasswordInput))
}

// Mechanism returns the protocol's number for a mechanism such as SCRAM-SHA-512.
func Mechanism(name string) kadm.ScramMechanism { return mechanisms[name] }

// NewLogin returns the change that stores a password for one mechanism.
func NewLogin(user, mechanism, password string) kadm.UpsertSCRAM {
	return kadm.UpsertSCRAM{
		User: user, Mechanism: mechanisms[mechanism], Iterations: iterations, Password: password,
	}
}

// storePassword sends one request for each mechanism, because a request may name a user only once.
func (c *command) storePassword(ctx context.Context, names ...string) error {
	for _, name := range names {
		err := c.alterLogin(ctx, nil, []kadm.UpsertSCRAM{NewLogin(c.name, name, c.password)})
		if !errors.Is(err, kerr.ClusterAuthorizationFailed) {
			c.passwordMayBeStored = true
		}
		if err != nil {
			return fmt.Errorf("cannot store the password for %s: %w", name, err)
		}
	}
	return nil
}

func (c *command) alterLogin(ctx context.Context, remove []kadm.DeleteSCRAM, store []kadm.UpsertSCRAM) error {
	results, err := kadm.NewClient(c.client).AlterUserSCRAMs(ctx, remove, store)
	if err != nil {
		return err
	}
	result := results[c.name]
	if result.Err != nil && result.ErrMessage != "" {
		return fmt.Errorf("%w (%s)", result.Err, result.ErrMessage)
	}
	return result.Err
}

// awaitLogin waits until the client file works, because clients do not retry a refused login.
func (c *command) awaitLogin(ctx context.Context, file *clientFile) {
	// Asking first keeps a new user's failed logins out of the brokers' logs. It cannot show a new password.
	if !c.isCaller() {
		c.awaitUser(ctx, func(u kafkaquery.User) bool { return len(u.Mechanisms) > 0 })
	}
	if !c.caller().UsesSASL() {
		fmt.Fprintln(c.Err, "Warning: you are connected without SASL. Set the file's bootstrap.servers and "+
			"security.protocol to those of a listener with SCRAM.")
		return
	}
	security, err := kclient.LoadSecurity(c.Env, file.javaSettings())
	if err == nil {
		err = c.awaitBrokers(ctx, func(ctx context.Context, _ int32, address string) error {
			return security.Verify(ctx, address)
		})
	}
	if err != nil {
		c.Tolerate(err) // The change is made, and a second create would be refused.
		fmt.Fprintf(c.Err, "Warning: the password is stored, but a login with the client file fails: %v\n", err)
	}
}

// awaitUser waits until every broker that answers describes the user as expected.
func (c *command) awaitUser(ctx context.Context, isExpected func(kafkaquery.User) bool) {
	err := c.awaitBrokers(ctx, func(ctx context.Context, id int32, _ string) error {
		list, err := kafkaquery.ListUsers(ctx, c.client.Broker(int(id)))
		if err == nil && !isExpected(list.Find(c.name)) {
			return errors.New("the change has not arrived yet")
		}
		return nil
	})
	if err != nil {
		fmt.Fprintln(c.Err, "Warning:", err)
	}
}

// awaitBrokers repeats check for each broker until it succeeds or the time is up.
func (c *command) awaitBrokers(ctx context.Context,
	check func(ctx context.Context, id int32, address string) error,
) error {
	ctx, cancel := context.WithTimeout(ctx, propagationTimeout)
	defer cancel()
	failures := make([]error, len(c.brokers))
	var checks sync.WaitGroup
	for i, b := range c.brokers {
		checks.Go(func() {
			for {
				err := check(ctx, b.NodeID, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
				if ctx.Err() != nil { // The check was cut short, so the previous result stands.
					return
				}
				if err == nil {
					failures[i] = nil
					return
				}
				failures[i] = fmt.Errorf("broker %d: %w", b.NodeID, err)
				clock.Sleep(ctx.Done(), propagationPoll)
			}
		})
	}
	checks.Wait()
	return errors.Join(failures...)
}
