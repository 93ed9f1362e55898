// Package jvmsecurity reads the file of Java's security properties, which restricts TLS and SASL.
package jvmsecurity

import (
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/security/secretfile"
)

// FileProperty is the system property that names the file.
const FileProperty = "java.security.properties"

// Read returns the security properties, or nil if the system properties name no file.
func Read(system map[string]string) (map[string]string, error) {
	// Java also takes a URL, and a second "=" to say that no other file applies.
	path := strings.TrimPrefix(system[FileProperty], "=")
	path = strings.TrimPrefix(strings.TrimPrefix(path, "file://"), "file:")
	if path == "" {
		return nil, nil
	}
	data, err := secretfile.Read(path)
	if err != nil {
		return nil, err
	}
	return textfile.Properties(data)
}

// CheckMechanism fails if a SASL mechanism is disabled. As in Java, an unreadable file disables none.
func CheckMechanism(system map[string]string, mechanism string) error {
	const key = "jdk.sasl.disabledMechanisms"
	security, _ := Read(system)
	for name := range strings.SplitSeq(security[key], ",") {
		if strings.TrimSpace(name) == mechanism {
			return fmt.Errorf("%s in the file of -D%s forbids %s", key, FileProperty, mechanism)
		}
	}
	return nil
}
