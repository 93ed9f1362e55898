package objectstore

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/security/secretfile"
)

// The sources of credentials. There is no chain that tries one after another: only the last three send
// requests, and each of them has to be named.
const (
	SourceStatic      = "static"
	SourceFile        = "file"
	SourceEnvironment = "environment"
	SourceAnonymous   = "anonymous"
	SourceWebIdentity = "web-identity"
	SourceContainer   = "container"
	SourceInstance    = "instance"
)

const (
	fileRefresh = 10 * time.Second // how often a credentials file is read again
	roleTimeout = 10 * time.Second
)

// openCredentials uses CredentialsSource. If that is empty, it is SourceStatic if there is a key, SourceFile
// if there is a file, and otherwise SourceEnvironment. CredentialsEndpoint replaces the usual address of the
// service that issues the credentials of an AWS IAM role.
func openCredentials(c *config.RemoteStore) (*credentials.Credentials, error) {
	source := c.CredentialsSource
	switch {
	case source != "":
	case c.KeyID != "" || c.SecretKey != "":
		source = SourceStatic
	case c.CredentialsFile != "":
		source = SourceFile
	default:
		source = SourceEnvironment
	}
	switch source {
	case SourceStatic:
		return staticCredentials(c.KeyID, c.SecretKey, c.SessionToken,
			"S3 needs both an access key id and a secret access key")
	case SourceEnvironment:
		return staticCredentials(os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY"),
			os.Getenv("AWS_SESSION_TOKEN"), "there are no credentials for S3: configure keys or a credentials file, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or, for an IAM role, set kalda.remote.storage.s3.credentials.source to web-identity, container or instance")
	case SourceFile:
		creds := credentials.New(&fileProvider{path: c.CredentialsFile})
		_, err := creds.GetWithContext(nil)
		return creds, err
	case SourceAnonymous:
		return credentials.NewStatic("", "", "", credentials.SignatureAnonymous), nil
	}
	// The library picks among these three by the environment, and falls back to the instance's address.
	if implied := roleSourceOfEnvironment(); implied != source {
		return nil, fmt.Errorf("the source of S3 credentials is %s, but the environment is set up for %s (AWS_WEB_IDENTITY_TOKEN_FILE means %s, AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or _FULL_URI means %s)",
			source, implied, SourceWebIdentity, SourceContainer)
	}
	transport := &http.Transport{
		DialContext: (&net.Dialer{Timeout: roleTimeout}).DialContext, DisableKeepAlives: true,
	}
	if source == SourceWebIdentity { // The other two are on the machine's own link.
		transport.Proxy = http.ProxyFromEnvironment
	}
	client := &http.Client{Timeout: roleTimeout, Transport: transport}
	role := &credentials.IAM{
		Client: client, Endpoint: c.CredentialsEndpoint, Region: cmp.Or(c.Region, defaultRegion),
	}
	return credentials.New(&roleProvider{issuer: role}), nil
}

func roleSourceOfEnvironment() string {
	switch {
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		return SourceWebIdentity
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "",
		os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		return SourceContainer
	}
	return SourceInstance
}

func staticCredentials(id, secret, token, ifMissing string) (*credentials.Credentials, error) {
	if id == "" || secret == "" {
		return nil, errors.New(ifMissing)
	}
	return credentials.NewStaticV4(id, secret, token), nil
}

// fileProvider reads keys from a file that may be replaced while the broker runs. The library's own provider
// would also run programs and contact services that the file names.
type fileProvider struct {
	credentials.Expiry
	path string
}

func (p *fileProvider) Retrieve() (credentials.Value, error) { return p.RetrieveWithCredContext(nil) }

func (p *fileProvider) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	text, err := secretfile.Read(p.path)
	if err != nil {
		return credentials.Value{}, fmt.Errorf("the credentials file for S3: %w", err)
	}
	profile := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	value := parseCredentials(string(text), profile)
	if value.AccessKeyID == "" || value.SecretAccessKey == "" {
		return value, fmt.Errorf("the credentials file %s lacks aws_access_key_id or aws_secret_access_key for the profile %s", p.path, profile)
	}
	p.SetExpiration(time.Now().Add(fileRefresh), 0)
	return value, nil
}

// parseCredentials reads AWS's format with its [profile] sections, and the properties of Aiven's plug-in.
func parseCredentials(text, profile string) credentials.Value {
	value, applies := credentials.Value{SignerType: credentials.SignatureV4}, true
	text = strings.ReplaceAll(text, "\r", "\n")
	for line := range strings.Lines(strings.TrimPrefix(text, "\uFEFF")) {
		line = strings.TrimSpace(line)
		if section, ok := strings.CutPrefix(line, "["); ok {
			section, _, _ = strings.Cut(section, "]")
			applies = strings.TrimSpace(section) == profile
		}
		at := strings.IndexAny(line, "=:")
		if !applies || at < 0 {
			continue
		}
		name := strings.TrimPrefix(strings.ToLower(strings.TrimSpace(line[:at])), "rsm.config.storage.")
		// No key holds a backslash, but Java's properties escape "=" with one.
		content := strings.ReplaceAll(parseCredentialValue(line[at+1:]), `\`, "")
		switch strings.ReplaceAll(name, ".", "_") {
		case "aws_access_key_id":
			value.AccessKeyID = content
		case "aws_secret_access_key":
			value.SecretAccessKey = content
		case "aws_session_token":
			value.SessionToken = content
		}
	}
	return value
}

// parseCredentialValue removes a trailing comment and a pair of enclosing quotes. A comment begins with # or
// ; after white space that follows the value, since the secrets of other servers than AWS's may hold both.
func parseCredentialValue(text string) string {
	startsComment := func(s string) bool {
		trimmed := strings.TrimLeft(s, " \t")
		return trimmed != s && strings.IndexAny(trimmed, "#;") == 0
	}
	text = strings.TrimSpace(text)
	if strings.IndexAny(text, `"'`) == 0 {
		if quoted, rest, closed := strings.Cut(text[1:], text[:1]); closed && (rest == "" || startsComment(rest)) {
			return quoted
		}
	}
	for i := range text {
		if startsComment(text[i:]) {
			return text[:i]
		}
	}
	return text
}
