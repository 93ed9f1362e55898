package daemon

import (
	"cmp"
	"crypto/tls"
	"errors"
	"slices"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/zkauth"
	"github.com/kalda/kalda/internal/tool/startscript"
)

// statusTLSConfig configures the connection to secureClientPort from CLIENT_JVMFLAGS and JVMFLAGS, as
// Apache's script does. If these name neither a key store nor a trust store, it uses the server's own TLS
// settings, and accepts only the certificate in the server's key store.
func (z *zkServerRun) statusTLSConfig(zoo *zoocfg.Config, host string) (*tls.Config, error) {
	java, err := startscript.ZKCli.Read(z.env.Getenv)
	if err != nil {
		return nil, err
	}
	flags := java.Properties()
	options, err := zkauth.TLSOptions("zookeeper.ssl.", func(key string) string { return flags[key] })
	useServerStore := err == nil && options.KeyStore.IsZero() && options.TrustStore.IsZero()
	if useServerStore {
		options, err = zkauth.TLSOptions("ssl.", zoo.RawValue)
	}
	if err := cmp.Or(err, certs.CheckSystemProperties(flags)); err != nil {
		return nil, err
	}
	options.JVM = certs.JVMSettingsOf(flags).ForZooKeeper()
	provider, err := certs.New(options)
	if err != nil {
		return nil, err
	}
	config := provider.ClientConfig(host)
	if useServerStore {
		config.VerifyConnection = func(state tls.ConnectionState) error {
			presented := func(c tls.Certificate) bool { return c.Leaf.Equal(state.PeerCertificates[0]) }
			if !slices.ContainsFunc(config.Certificates, presented) {
				return errors.New("the server's certificate is not the one in ssl.keyStore.location")
			}
			return nil
		}
	}
	return config, nil
}
