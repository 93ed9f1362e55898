package users

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

const (
	hostCheckKey       = "ssl.endpoint.identification.algorithm"
	authoritiesFileKey = "ssl.ca.location" // librdkafka's
	fileHeader         = "# This file holds a password. Keep it private.\n"
)

// clientFile is what a user needs to connect. Of the caller's settings it has only the address and the
// trusted certificates, so it cannot pass on any of the caller's secrets.
type clientFile struct {
	servers        string
	user, password string
	mechanism      string
	usesTLS        bool
	skipsHostCheck bool
	authorities    []byte // PEM; empty for the system's
}

// withClientFile writes the client file, calls change to make it valid, and waits until it works.
// The file comes first, so that a full disk or a lost response cannot leave a password that nobody knows.
func (c *command) withClientFile(ctx context.Context, mechanism string, change func() error) error {
	file, err := c.caller().newClientFile(c.name, c.password, mechanism)
	if err != nil {
		return err
	}
	text, err := c.render(file)
	if err != nil {
		return err
	}
	if c.options.Has("output") {
		err = writeNewFile(c.options.ValueOr("output", ""), []byte(text), 0o600)
	} else {
		_, err = io.WriteString(c.Out, text)
	}
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if err := change(); err != nil {
		return c.withdrawClientFile(err)
	}
	c.awaitLogin(ctx, file)
	return nil
}

// withdrawClientFile removes a file that cannot work, which would keep the command from being run again.
func (c *command) withdrawClientFile(cause error) error {
	switch {
	case c.passwordMayBeStored:
		return fmt.Errorf("%w\nDiscard the new client file, unless a login with it works", cause)
	case c.options.Has("output"):
		return errors.Join(cause, os.Remove(c.options.ValueOr("output", "")))
	}
	return fmt.Errorf("%w\nDiscard the new client file", cause)
}

func (c Caller) newClientFile(user, password, mechanism string) (*clientFile, error) {
	own := func(key string) string { return strings.TrimSpace(c.Props[key]) }
	servers, err := kclient.ParseBootstrapServers(own("bootstrap.servers"))
	if err != nil {
		return nil, err
	}
	file := &clientFile{
		servers: strings.Join(servers, ","), user: user, password: password, mechanism: mechanism,
		usesTLS:        strings.HasSuffix(c.protocol(), "SSL"),
		skipsHostCheck: strings.TrimSpace(c.Props.Get(hostCheckKey, "https")) == "",
	}
	store := certs.Store{
		Type: cmp.Or(own("ssl.truststore.type"), "JKS"), Path: own("ssl.truststore.location"),
		Password: own("ssl.truststore.password"), Certificates: own("ssl.truststore.certificates"),
	}
	store = store.OrDefaultTrustStore(c.systemProperties())
	if !file.usesTLS || store.IsZero() {
		return file, nil
	}
	trusted, err := store.Trusted()
	if err != nil {
		return nil, err
	}
	file.authorities = encodeCertificates(trusted)
	return file, nil
}

func encodeCertificates(certificates []*x509.Certificate) (text []byte) {
	for _, c := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

func onOneLine(text []byte) string { return strings.Join(strings.Fields(string(text)), " ") }

// render returns the file's text in the format that the options ask for.
func (c *command) render(file *clientFile) (string, error) {
	format := c.options.ValueOr("format", "java")
	namesOtherFile := strings.EqualFold(format, "librdkafka") && len(file.authorities) > 0
	if c.options.Has("client-dir") && !namesOtherFile {
		fmt.Fprintln(c.Err, "Warning: --client-dir has no effect, because this client file names no other file.")
	}
	switch strings.ToLower(format) {
	case "java":
		return fileHeader + file.javaSettings().JavaFile(), nil
	case "librdkafka":
		text, err := c.renderForLibrdkafka(file)
		return fileHeader + text, err
	default:
		return "", opt.Errorf("--format must be java or librdkafka, not %q", format)
	}
}

func (c *command) renderForLibrdkafka(file *clientFile) (string, error) {
	settings := file.librdkafkaSettings()
	if len(file.authorities) > 0 {
		stored, err := storeAuthorities(c.Err, filepath.Dir(c.options.ValueOr("output", "")), file.authorities)
		if err != nil {
			return "", err
		}
		if c.options.Has("client-dir") {
			settings[authoritiesFileKey] = path.Join(c.options.ValueOr("client-dir", ""), filepath.Base(stored))
		} else {
			settings[authoritiesFileKey] = stored
			fmt.Fprintf(c.Err, "%s is a path of this computer. For another one, edit it, or use --client-dir next time.\n", authoritiesFileKey)
		}
	}
	var text strings.Builder
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&text, "%s=%s\n", key, settings[key])
	}
	return text.String(), nil
}

func (f *clientFile) commonSettings() kclient.Props {
	protocol := "SASL_PLAINTEXT"
	if f.usesTLS {
		protocol = "SASL_SSL"
	}
	return kclient.Props{
		"bootstrap.servers": f.servers, "security.protocol": protocol, "sasl.mechanism": f.mechanism,
	}
}

func (f *clientFile) javaSettings() kclient.Props {
	const module = "org.apache.kafka.common.security.scram.ScramLoginModule"
	p := f.commonSettings()
	p["sasl.jaas.config"] = fmt.Sprintf("%s required username=%q password=%q;", module, f.user, f.password)
	if len(f.authorities) > 0 {
		p["ssl.truststore.type"] = "PEM"
		p["ssl.truststore.certificates"] = onOneLine(f.authorities)
	}
	if f.usesTLS && f.skipsHostCheck {
		p[hostCheckKey] = ""
	}
	return p
}

func (f *clientFile) librdkafkaSettings() kclient.Props {
	p := f.commonSettings()
	p["sasl.username"], p["sasl.password"] = f.user, f.password
	switch {
	case f.usesTLS && f.skipsHostCheck:
		p[hostCheckKey] = "none"
	case f.usesTLS:
		p[hostCheckKey] = "https" // Before librdkafka 2.0, the default is none.
	}
	return p
}

// storeAuthorities writes certificates to a file in dir, and returns its absolute path. A client file cannot
// hold them: ssl.ca.pem needs line breaks, and kcat reads lines of at most 511 bytes. The name depends on the
// content, so the users of a cluster share the file, and other clusters get another.
func storeAuthorities(notes io.Writer, dir string, authorities []byte) (string, error) {
	sum := sha256.Sum256(authorities)
	file, err := filepath.Abs(filepath.Join(dir, fmt.Sprintf("ca-%x.crt", sum[:4])))
	if err != nil {
		return "", err
	}
	if present, err := os.ReadFile(file); err != nil || !bytes.Equal(present, authorities) {
		if err := writeNewFile(file, authorities, 0o644); err != nil {
			return "", err
		}
	}
	fmt.Fprintf(notes, "The client also needs %s.\n", file)
	return file, nil
}

// writeNewFile never replaces a file, which may hold the only copy of a working password.
func writeNewFile(name string, data []byte, mode os.FileMode) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	return nil
}
