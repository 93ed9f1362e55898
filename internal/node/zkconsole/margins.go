package zkconsole

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/kalda/kalda/internal/config/zksetting"
	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/zookeeper/security"
)

// settingsOf returns the settings on which an ensemble's servers should agree.
func settingsOf(z *zoocfg.Config, members zoocfg.Members) health.Settings {
	var voters []int64
	for _, server := range members.Servers {
		if !server.Observer {
			voters = append(voters, server.ID)
		}
	}
	slices.Sort(voters)
	superUser := zksetting.X509AuthenticationProviderSuperUser
	s := health.Settings{
		"the list of voters": fmt.Sprint(voters),
		"tickTime":           fmt.Sprint(z.TickTime),
		"minSessionTimeout":  fmt.Sprint(z.MinSessionTimeout),
		"maxSessionTimeout":  fmt.Sprint(z.MaxSessionTimeout),
		"skipACL":            fmt.Sprint(z.Text(zksetting.SkipACL) == "yes"),
		superUser.Name():     "checksum " + health.Checksum(z.Text(superUser)),
	}
	for _, key := range []zksetting.Int{zksetting.InitLimit, zksetting.SyncLimit, zksetting.JuteMaxBuffer} {
		s[key.Name()] = fmt.Sprint(z.Int(key))
	}
	for _, key := range []zksetting.Bool{
		zksetting.ReconfigEnabled, zksetting.ExtendedTypesEnabled, zksetting.EnforceQuota,
		zksetting.EnforceAuthEnabled, zksetting.SessionRequireClientSASLAuth,
	} {
		s[key.Name()] = fmt.Sprint(z.Bool(key))
	}
	return s
}

// errDoesNotLoad does not quote the file, because any client may send hlth.
var errDoesNotLoad = errors.New("its zoo.cfg, or a file that it names, does not load; " +
	"`kalda doctor zoo.cfg` on its machine says why")

// checkEditedFile takes the steps of a start that change nothing, if zoo.cfg or myid has changed.
func (c *Console) checkEditedFile() error {
	next, err := c.config.Reread()
	switch {
	case err != nil:
		return errDoesNotLoad
	case next == c.config:
		return nil
	case !c.config.Standalone && next.Standalone:
		return errors.New("its zoo.cfg would make it a standalone server")
	case !c.config.Standalone && next.MyID != c.config.MyID:
		return fmt.Errorf("its myid file now says %d", next.MyID)
	case leavesData(c.config.DataDir, next.DataDir), leavesData(c.config.DataLogDir, next.DataLogDir):
		return errors.New("its zoo.cfg names a dataDir or dataLogDir that holds no data")
	}
	loaded, err := security.Load(next, slog.New(slog.DiscardHandler))
	if err != nil {
		return errDoesNotLoad
	}
	if c.security.Quorum.TLS == nil || loaded.Quorum.TLS == nil {
		return nil
	}
	return c.security.Quorum.TLS.Stores().CheckSuccessor(loaded.Quorum.TLS.Stores())
}

func leavesData(dir, next string) bool {
	_, err := os.Stat(filepath.Join(next, "version-2"))
	return next != dir && err != nil
}
