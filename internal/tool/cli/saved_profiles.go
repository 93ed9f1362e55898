package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/kalda/kalda/internal/disk/vfs"
)

const (
	profileSuffix = ".properties"
	// defaultProfileFile holds the name of the profile that applies without ProfileVariable.
	defaultProfileFile = "default"
)

// SavedProfiles is the folder of a user's client files. Only that user may read it.
type SavedProfiles struct {
	dir string // empty if the user has no home
}

// SavedProfiles returns the user's folder, which need not exist.
func (env *Env) SavedProfiles() SavedProfiles {
	if base := cmp.Or(env.Getenv("XDG_CONFIG_HOME"), env.Getenv("APPDATA")); base != "" {
		return SavedProfiles{filepath.Join(base, "kalda", "profiles")}
	}
	if home := env.Getenv("HOME"); home != "" {
		return SavedProfiles{filepath.Join(home, ".config", "kalda", "profiles")}
	}
	return SavedProfiles{}
}

func isProfileName(name string) bool { return regexp.MustCompile(`^\w[\w.-]{0,99}$`).MatchString(name) }

// Names returns the names of the profiles.
func (s SavedProfiles) Names() (names []string, err error) {
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		if name, ok := strings.CutSuffix(entry.Name(), profileSuffix); ok && isProfileName(name) {
			names = append(names, name)
		}
	}
	return names, err
}

// File returns the path of an existing profile.
func (s SavedProfiles) File(name string) (string, error) {
	file := filepath.Join(s.dir, name+profileSuffix)
	if s.dir == "" || !isProfileName(name) || !isRegularFile(file) {
		return "", fmt.Errorf("no profile is saved as %q; `kalda profile list` shows the names", name)
	}
	return file, nil
}

// Save creates or replaces a profile.
func (s SavedProfiles) Save(name string, content []byte) error {
	if !isProfileName(name) {
		return fmt.Errorf("%q is not a name of letters, digits, '_', '.' and '-'", name)
	}
	return s.replace(name+profileSuffix, content)
}

// Delete removes a profile, which then is no longer the default.
func (s SavedProfiles) Delete(name string) error {
	file, err := s.File(name)
	if err == nil && s.Default() == name {
		err = s.SetDefault("")
	}
	if err != nil {
		return err
	}
	return os.Remove(file)
}

// Default returns the name of the default profile, or "". A home that cannot be read, as after su, has none.
func (s SavedProfiles) Default() string {
	if s.dir == "" {
		return ""
	}
	name, _ := os.ReadFile(filepath.Join(s.dir, defaultProfileFile))
	return strings.TrimSpace(string(name))
}

// SetDefault chooses the default profile. An empty name means none.
func (s SavedProfiles) SetDefault(name string) error {
	return s.replace(defaultProfileFile, []byte(name+"\n"))
}

// replace writes a file so that a tool which starts meanwhile reads the old content or the new.
func (s SavedProfiles) replace(name string, content []byte) error {
	if s.dir == "" {
		return errors.New("set HOME or XDG_CONFIG_HOME, to say where profiles are saved")
	}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	return vfs.WritePrivateFile(filepath.Join(s.dir, name), content, vfs.SyncContent, nil)
}

func isRegularFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
