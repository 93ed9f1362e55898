package apply

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/desired"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// credentials is the folder of --credentials. A new user's client file gets there in three steps:
//
//  1. NAME.properties.pending is written and synced.
//  2. The cluster stores the password.
//  3. The file is renamed to NAME.properties.
//
// So the cluster never has a password that no file holds, and a file with the final name works. A run that
// finds a pending file goes on with its password.
type credentials struct {
	*session
	dir       string            // empty without the option
	passwords map[string]string // by user
}

func newCredentials(s *session, dir string) *credentials {
	return &credentials{session: s, dir: dir, passwords: map[string]string{}}
}

func (c *credentials) finalFile(user string) string   { return filepath.Join(c.dir, user+".properties") }
func (c *credentials) pendingFile(user string) string { return c.finalFile(user) + ".pending" }

// notePendingFiles tells the planner which logins an earlier run has begun.
func (c *credentials) notePendingFiles(state *desired.State, cluster *desired.Cluster) {
	for _, u := range state.Users {
		if live, exists := cluster.Users[u.Name]; exists && c.dir != "" && desired.IsPortableName(u.Name) {
			_, err := os.Lstat(c.pendingFile(u.Name))
			live.HasPendingFile = err == nil
			cluster.Users[u.Name] = live
		}
	}
}

// check chooses the passwords, and returns what keeps the users from getting their client files.
func (c *credentials) check(changes []userChange) (failures []desired.Remark) {
	byFoldedName := map[string]string{}
	for _, change := range changes {
		err := c.choosePassword(change)
		if other, collides := byFoldedName[strings.ToLower(change.Name)]; collides {
			err = fmt.Errorf("on some file systems its client file would be that of %s; create the two in separate runs", other)
		}
		byFoldedName[strings.ToLower(change.Name)] = change.Name
		if err != nil {
			failures = append(failures, change.Remarkf("%v", err))
		}
	}
	return failures
}

func (c *credentials) choosePassword(change userChange) error {
	final, pending := c.finalFile(change.Name), c.pendingFile(change.Name)
	if c.dir == "" {
		return errors.New("a new login needs --credentials DIR for its client file; for a user without SCRAM, write login: external")
	}
	switch _, err := os.Lstat(final); {
	case err == nil:
		return fmt.Errorf("%s exists, and may hold a password for another cluster; move it away", final)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	if _, err := os.Lstat(pending); errors.Is(err, fs.ErrNotExist) && len(change.Begun) == 0 {
		c.passwords[change.Name] = rand.Text()
		return nil
	}
	props, err := kclient.PeekProps(pending)
	if err != nil {
		return err
	}
	modules, _ := jaas.ParseInline(props["sasl.jaas.config"])
	user, password := jaas.Credentials(modules)
	if user != change.Name || password == "" {
		return fmt.Errorf("%s does not hold this user's password; move it away", pending)
	}
	c.passwords[user] = password
	if len(change.Begun) > 0 {
		return c.checkBegunLogin(change)
	}
	return nil
}

// checkBegunLogin makes sure that the stored password is that of the pending file. Somebody else may have
// created the user since the earlier run.
func (c *credentials) checkBegunLogin(change userChange) error {
	const propagationTime = 5 * time.Second
	pending := c.pendingFile(change.Name)
	text, err := c.caller.ClientFile(change.Name, c.passwords[change.Name], change.Begun[0])
	if err != nil {
		return err
	}
	props, err := kclient.ParseClientFile(c.env.Err, pending, []byte(text))
	if err != nil {
		return err
	}
	security, err := kclient.LoadSecurity(c.env, props)
	if err != nil {
		return err
	}
	var refusal error
	if c.caller.UsesSASL() {
		address := net.JoinHostPort(c.brokers[0].Host, strconv.Itoa(int(c.brokers[0].Port)))
		_ = poll(time.Now().Add(propagationTime), func() error {
			ctx, cancel := c.context()
			defer cancel()
			if refusal = security.Verify(ctx, address); refusal != nil && !lacksMechanism(refusal) {
				return errLagging
			}
			return nil
		})
	}
	if !c.caller.UsesSASL() || lacksMechanism(refusal) {
		c.env.Warnf("the password in %s cannot be tried, because your listener lacks %s.", pending, change.Begun[0])
	} else if refusal != nil {
		return fmt.Errorf("it has another password than the one in %s; remove that file: %w", pending, refusal)
	}
	return nil
}

func lacksMechanism(err error) bool {
	return err != nil && strings.Contains(err.Error(), "not enabled in the server")
}

// mechanisms returns those that a user still needs. The first is the one in a new client file: the caller's
// own if possible, because that one is known to be enabled.
func (c *credentials) mechanisms(change userChange) []string {
	ordered := slices.Clone(change.AddLogins)
	if i := slices.Index(ordered, c.caller.DefaultMechanism()); i > 0 {
		ordered[0], ordered[i] = ordered[i], ordered[0]
	}
	return ordered
}

func (c *credentials) writePendingFiles(changes []userChange) error {
	if len(changes) == 0 {
		return nil
	}
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return err
	}
	for _, change := range where(changes, func(change userChange) bool { return len(change.Begun) == 0 }) {
		text, err := c.caller.ClientFile(change.Name, c.passwords[change.Name], c.mechanisms(change)[0])
		if err != nil {
			return err
		}
		if err := vfs.WritePrivateFile(c.pendingFile(change.Name), []byte(text), vfs.SyncContent, nil); err != nil {
			return err
		}
	}
	if !c.caller.UsesSASL() {
		c.env.Warnf("you are connected without SASL. Set bootstrap.servers and security.protocol in the client files to those of a listener with SCRAM.")
	}
	// The folder may be new. If its parent cannot be opened, it is most likely not.
	_ = vfs.OS().SyncDir(filepath.Dir(filepath.Clean(c.dir)))
	return vfs.OS().SyncDir(c.dir)
}

func (c *credentials) publishFiles(changes []userChange) error {
	if len(changes) == 0 {
		return nil
	}
	for _, change := range changes {
		if err := os.Rename(c.pendingFile(change.Name), c.finalFile(change.Name)); err != nil {
			return err
		}
	}
	return vfs.OS().SyncDir(c.dir)
}
