package engine

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/kalda/kalda/test/launch"
)

// debianPackages returns a folder with the files of those packages of debian.txt, and of their dependencies,
// that the machine lacks. They are only unpacked, so no service starts.
func debianPackages(e *launch.Env) (string, error) {
	list := e.Path("containers/engine/debian.txt")
	return e.Fetch("docker", list, func(dir string) error {
		return e.Run(dir, nil, e.Path("containers/engine/unpack.sh"), list)
	})
}

// Conda returns the folder with the programs of the conda-forge packages that a file lists, one to a line.
// The first call installs them in the suites' cache, and needs micromamba.
func Conda(e *launch.Env, name, listFile string) (string, error) {
	dir, err := e.Fetch(name, listFile, func(dir string) error {
		list, err := os.ReadFile(listFile)
		if err != nil {
			return err
		}
		args := []string{"micromamba", "create", "-qy", "-p", filepath.Join(dir, "env"), "-c", "conda-forge"}
		return e.Run(dir, nil, append(args, strings.Fields(string(list))...)...)
	})
	return filepath.Join(dir, "env", "bin"), err
}
