package users

import (
	"strings"

	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/startscript"
)

// Caller is whoever runs a command, with the client settings that it has connected with.
type Caller struct {
	Env   *cli.Env
	Props kclient.Props
}

// Name returns the name with which the caller has logged in, or "".
func (c Caller) Name() string {
	modules, _ := jaas.ParseInline(c.Props["sasl.jaas.config"])
	if len(modules) == 0 {
		file, _ := jaas.FromProperties(c.systemProperties())
		modules = file["KafkaClient"]
	}
	name, _ := jaas.Credentials(modules)
	return name
}

// DefaultMechanism returns the mechanism for a new login: the caller's own, which is known to be enabled.
func (c Caller) DefaultMechanism() string {
	own := strings.TrimSpace(c.Props["sasl.mechanism"])
	if _, isSCRAM := mechanisms[own]; isSCRAM {
		return own
	}
	return "SCRAM-SHA-512"
}

// UsesSASL reports whether the caller's listener takes logins.
func (c Caller) UsesSASL() bool { return strings.HasPrefix(c.protocol(), "SASL_") }

func (c Caller) protocol() string {
	return strings.ToUpper(strings.TrimSpace(c.Props["security.protocol"]))
}

// systemProperties returns the -D flags of KAFKA_OPTS, which the connection has already validated.
func (c Caller) systemProperties() map[string]string {
	jvm, _ := startscript.KafkaTool.Read(c.Env.Getenv)
	return jvm.Properties()
}

// ClientFile returns the text of another user's client file for the caller's cluster, in Java's format.
func (c Caller) ClientFile(user, password, mechanism string) (string, error) {
	file, err := c.newClientFile(user, password, mechanism)
	if err != nil {
		return "", err
	}
	return fileHeader + file.javaSettings().JavaFile(), nil
}
