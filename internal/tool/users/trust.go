package users

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/core/setup"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/textfile"
)

var errNoTLS = errors.New("it is not a client file whose security.protocol is SSL or SASL_SSL")

// IsForLibrdkafka reports whether a client file has its login or its authorities only in librdkafka's keys.
func IsForLibrdkafka(content []byte) bool {
	settings := plainSettings(content)
	has := func(key string) bool { return settings[key] != "" }
	javaKeys := []string{"sasl.jaas.config", "ssl.truststore.location", "ssl.truststore.certificates"}
	return (has("sasl.username") || has(authoritiesFileKey)) && !slices.ContainsFunc(javaKeys, has)
}

// plainSettings reads a file as librdkafka's clients do. Unlike in Java's format, a backslash is no escape.
func plainSettings(content []byte) map[string]string {
	settings := map[string]string{}
	for line := range strings.Lines(string(content)) {
		key, value := splitPlainSetting(line)
		settings[key] = value
	}
	return settings
}

func splitPlainSetting(line string) (key, value string) {
	key, value, _ = strings.Cut(line, "=")
	return strings.TrimSpace(key), strings.TrimSpace(value)
}

// ReplaceAuthorities makes a client file of either format trust exactly these certificates, and keeps its
// other lines. It tells notes of any further file that the client needs.
func ReplaceAuthorities(notes io.Writer, path string, trusted []*x509.Certificate) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return errors.New("it is not a regular file")
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	content, err := schema.ReadFile(target)
	if err != nil {
		return err
	}
	var text string
	if IsForLibrdkafka(content) {
		text, err = withAuthoritiesFile(notes, content, filepath.Dir(path), encodeCertificates(trusted))
	} else {
		text, err = withEmbeddedAuthorities(content, encodeCertificates(trusted))
	}
	if err != nil {
		return err
	}
	keepOwner := func(file *os.File) error { return vfs.KeepOwner(file, target) }
	return vfs.WritePrivateFile(target, []byte(text), vfs.SyncContentAndName, keepOwner)
}

func usesTLS(settings map[string]string) bool {
	return strings.Contains(strings.ToUpper(settings["security.protocol"]), "SSL")
}

// withAuthoritiesFile leaves the previous file of certificates alone, because other clients may share it.
func withAuthoritiesFile(notes io.Writer, content []byte, dir string, authorities []byte) (string, error) {
	if !usesTLS(plainSettings(content)) {
		return "", errNoTLS
	}
	path, err := storeAuthorities(dir, authorities)
	if err != nil {
		return "", err
	}
	fmt.Fprintf(notes, "The client also needs %s.\n", path)
	var text strings.Builder
	for line := range strings.Lines(string(content)) {
		if key, _ := splitPlainSetting(line); key != authoritiesFileKey {
			fmt.Fprintln(&text, strings.TrimSuffix(line, "\n"))
		}
	}
	fmt.Fprintf(&text, "%s=%s\n", authoritiesFileKey, path)
	return text.String(), nil
}

func withEmbeddedAuthorities(content, authorities []byte) (string, error) {
	settings, err := textfile.Properties(content)
	if err != nil {
		return "", err
	}
	if !usesTLS(settings) {
		return "", errNoTLS
	}
	if store := strings.TrimSpace(settings["ssl.truststore.location"]); store != "" {
		return "", fmt.Errorf("it names the trust store %s; put the authorities into that", store)
	}
	text, err := textfile.EditableProperties(content)
	if err != nil {
		return "", err
	}
	text, err = setup.Update(text, setup.Setting{Key: "ssl.truststore.type", Value: "PEM"})
	if err != nil {
		return "", err
	}
	return setup.Update(text, setup.Setting{Key: "ssl.truststore.certificates", Value: onOneLine(authorities)})
}
