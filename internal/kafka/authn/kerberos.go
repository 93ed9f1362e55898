package authn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"

	ksasl "github.com/twmb/franz-go/pkg/sasl"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/security/kerberos"
	"github.com/kalda/kalda/internal/security/sasl"
)

// kerberosServer returns the server's side of GSSAPI.
func (s settings) kerberosServer(module jaas.Module) (func() sasl.Exchange, error) {
	rulesKey := setting.SASLKerberosPrincipalToLocalRules
	acceptor, err := kerberos.NewAcceptor(module, s.properties)
	if err != nil {
		return nil, err
	}
	s.Scope = s.OnListener(s.listener) // Apache Kafka does not read the rules under the mechanism's prefix.
	rules, err := kerberos.ParseRules(s.List(rulesKey), acceptor.DefaultRealm())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.PrefixedKey(rulesKey), err)
	}
	return func() sasl.Exchange {
		exchange := acceptor.Start()
		return func(message []byte) ([]byte, *sasl.Identity, error) {
			reply, done, err := exchange.Step(message)
			if err != nil || !done {
				return reply, nil, err
			}
			user, err := rules.ShortName(exchange.Principal())
			if err != nil {
				return nil, nil, err
			}
			return nil, &sasl.Identity{User: user}, nil
		}
	}, nil
}

func (s settings) kerberosLogin(module jaas.Module) (ksasl.Mechanism, error) {
	key := setting.SASLKerberosServiceName
	switch option, value := module.Options["serviceName"], s.String(key); {
	case option == "" && value == "":
		return nil, errors.New("set " + key.Name() + " or the JAAS option serviceName")
	case option != "" && value != "" && option != value:
		return nil, fmt.Errorf("%s=%s conflicts with the JAAS option serviceName=%s", key.Name(), value, option)
	}
	initiator, err := kerberos.NewInitiator(module, s.properties)
	return kerberosLogin{initiator, cmp.Or(module.Options["serviceName"], s.String(key))}, err
}

type kerberosLogin struct {
	initiator *kerberos.Initiator
	service   string
}

// Name implements franz-go's Mechanism.
func (kerberosLogin) Name() string { return sasl.GSSAPI }

// Authenticate implements franz-go's Mechanism.
func (k kerberosLogin) Authenticate(_ context.Context, addr string) (ksasl.Session, []byte, error) {
	host, _, _ := net.SplitHostPort(addr)
	exchange := k.initiator.Start(k.service, host)
	first, _, err := exchange.Step(nil)
	return sessionFunc(exchange.Step), first, err
}

// sessionFunc answers a server's SASL messages.
type sessionFunc func(challenge []byte) (response []byte, done bool, err error)

// Challenge implements franz-go's Session.
func (step sessionFunc) Challenge(challenge []byte) (bool, []byte, error) {
	response, done, err := step(challenge)
	return done, response, err
}
