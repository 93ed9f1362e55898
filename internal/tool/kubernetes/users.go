package kubernetes

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/security/secretfile"
)

const (
	// usersFile is the generated JAAS configuration. The chart names it, and the server reloads it.
	usersFile     = "users.jaas"
	usersInterval = 2 * time.Second
)

// jaasForm is the text around the users' options.
type jaasForm struct {
	prefix, suffix string
	// expandsProperties means that ${name} in a password would be replaced. JAAS has no escape for that.
	expandsProperties bool
}

var (
	kafkaUsers = jaasForm{
		prefix: "org.apache.kafka.common.security.plain.PlainLoginModule required",
		suffix: ";",
	}
	zooKeeperUsers = jaasForm{
		prefix:            "Server { org.apache.zookeeper.server.auth.DigestLoginModule required",
		suffix:            "; };",
		expandsProperties: true,
	}
)

// watchUsers writes usersFile from the secret of --users, and keeps it current until stop is called.
func (in *invocation) watchUsers(form jaasForm) (stop func(), err error) {
	secret := in.options.ValueOr("users", "")
	if secret == "" {
		return func() {}, nil
	}
	var written string
	var reported []string
	update := func() error {
		text, problems, err := form.render(secret)
		if err == nil && text != written {
			err = replaceFile(in.runFile(usersFile), text)
		}
		if err == nil {
			written = text
		} else {
			problems = append(problems, "the users were not updated: "+err.Error())
		}
		if !slices.Equal(problems, reported) {
			in.warn(problems...)
			reported = problems
		}
		return err
	}
	if err := update(); err != nil {
		return nil, err
	}
	stopped := make(chan struct{})
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for clock.Sleep(stopped, usersInterval) {
			_ = update() // It reports its own failure, and the next round tries again.
		}
	})
	return func() {
		close(stopped)
		watcher.Wait()
	}, nil
}

// render returns the JAAS configuration for the files of a secret. It leaves out a user whose password is
// unusable, so that one mistake neither stops the server nor delays the removal of other users.
func (f jaasForm) render(secret string) (text string, problems []string, err error) {
	files, err := os.ReadDir(secret)
	if err != nil {
		return "", nil, err
	}
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
	var options strings.Builder
	for _, file := range files {
		user := file.Name()
		if strings.HasPrefix(user, "..") { // the kubelet's own entries
			continue
		}
		data, err := secretfile.Read(filepath.Join(secret, user))
		if err != nil {
			return "", nil, err
		}
		password, err := f.parsePassword(data)
		if err != nil {
			problems = append(problems, fmt.Sprintf("the user %s cannot log in: %v", user, err))
			continue
		}
		fmt.Fprintf(&options, ` "user_%s"="%s"`, escape(user), escape(password))
	}
	return f.prefix + options.String() + f.suffix, problems, nil
}

// parsePassword drops what editors and shells add to a file: a byte order mark, and line ends.
func (f jaasForm) parsePassword(data []byte) (string, error) {
	text, err := textfile.Decode(data)
	password := strings.Trim(text, "\r\n")
	switch {
	case err != nil:
		return "", errors.New("the password is not text")
	case password == "":
		return "", errors.New("the password is empty")
	case strings.ContainsFunc(password, unicode.IsControl):
		return "", errors.New("the password has several lines or a control character")
	case textfile.Trim(password) != password:
		return "", errors.New("the password begins or ends with a space")
	case f.expandsProperties && strings.Contains(password, "${"):
		return "", errors.New("a password for ZooKeeper cannot contain ${")
	}
	return password, nil
}
