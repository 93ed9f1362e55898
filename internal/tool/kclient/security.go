package kclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/kafka/authn"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/transport"
)

// Security reads security.protocol, the ssl. and sasl. keys, and the JAAS file that KAFKA_OPTS names.
func Security(env *cli.Env, p Props) (*authn.Client, error) {
	client, err := authn.NewClient(p, jaas.SystemProperties(schema.KafkaFlags(env.Getenv)))
	if err != nil {
		return nil, configError("%s", err)
	}
	if env.Network != nil {
		client.Network = env.Network
	}
	return client, nil
}

// securityOptions also tries a secured client's login, because franz-go would retry a wrong password for as
// long as a consumer runs.
func securityOptions(env *cli.Env, s *settings, seed string) ([]kgo.Opt, error) {
	security, err := Security(env, s.values)
	if err != nil {
		return nil, err
	}
	rotator := transport.NewRotator(security.Network)
	security.Network = rotator
	d := &dialer{security: security, timeout: s.dialTimeout()}
	silence := &silenceLimit{timeout: d.timeout, connect: d.dial, rotator: rotator, remember: s.kind == Admin}
	if !strings.EqualFold(s.values["security.protocol"], "PLAINTEXT") {
		// A closed connection may also be a container's proxy whose server is still starting.
		if err := d.verify(context.Background(), seed); err != nil && !peer.IsDisconnect(err) {
			return nil, err
		}
	}
	return append(security.Options(d.timeout), kgo.Dialer(silence.dial), kgo.WithHooks(d)), nil
}

// dialer finds out why a server hung up. A server that wants TLS or SASL does not say so to an ordinary
// request, so after a failure the next dial asks it.
type dialer struct {
	security *authn.Client
	timeout  time.Duration
	suspect  atomic.Bool
}

func (d *dialer) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	if d.suspect.Load() {
		if err := d.verify(ctx, addr); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	return d.security.Dial(ctx, addr)
}

func (d *dialer) verify(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	switch err := d.security.Verify(ctx, addr); {
	case errors.Is(err, peer.ErrTLS):
		return fmt.Errorf("org.apache.kafka.common.errors.SslAuthenticationException: %s: %w", addr, err)
	case err != nil:
		return fmt.Errorf("org.apache.kafka.common.errors.SaslAuthenticationException: %s: %w", addr, err)
	}
	return nil
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (d *dialer) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, call kgo.BrokerE2E) {
	err := call.Err()
	failed := err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, os.ErrDeadlineExceeded)
	if failed || key != int16(kmsg.ApiVersions) {
		d.suspect.Store(failed)
	}
}
