//go:build processes

package packages

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/version"
	"github.com/kalda/kalda/test/suite"
)

const archiveName = "kalda-" + version.Number + "-linux-" + runtime.GOARCH

// TestRelease builds the release for this platform twice. The builds share Go's cache of compiled packages,
// and each links its own binary.
func TestRelease(t *testing.T) {
	e := suite.New(t)
	first := buildRelease(e, "first", "022", "TZ=UTC", "LC_ALL=C")
	second := buildRelease(e, "another/second copy", "077", "TZ=NZST-12", "LC_ALL=C.UTF-8", "GOMAXPROCS=1")
	e.Check("another folder, time, time zone and umask give the same bytes", func() error {
		return e.Run("", nil, "diff", "--recursive", "--brief", first, second)
	})
	release := filepath.Join(first, "release-"+version.Number)
	e.Check("the checksums cover the archive, the packages and the SBOM", func() error {
		checked, err := e.Output(release, []string{"LC_ALL=C"}, "sha256sum", "--check", "SHA256SUMS")
		return errors.Join(err, containsAll(checked, ".tar.gz: OK", ".deb: OK", ".rpm: OK", ".cdx.json: OK"))
	})
	stem := filepath.Join(release, archiveName)
	e.Check("the SBOM is valid CycloneDX", func() error { return validateSBOM(e, stem+".cdx.json") })
	e.Check("the SBOM describes the archive's binary, and each module has its licence", func() error {
		suite.Must(t, e.Run(e.Work, nil, "tar", "-xf", stem+".tar.gz"))
		return compareSBOM(e, stem+".cdx.json", filepath.Join(e.Work, archiveName))
	})
}

// buildRelease builds a copy of the source, whose files get the current time and the umask. It returns the
// copy's folder dist. The zip file holds the native binary, which spares a compilation for Windows.
func buildRelease(e *suite.Env, folder, umask string, env ...string) string {
	const script = `umask "$1"
		rsync --recursive --links --exclude={.git,/bin,/dist,'/data*',testdata} "$2/" .
		make release PLATFORMS=` + platform + `
		packaging/pack.sh bin/kalda bin/kalda windows/amd64 dist zip`
	dir := filepath.Join(e.Work, folder)
	suite.Must(e.T, os.MkdirAll(dir, 0o755))
	suite.Must(e.T, e.Run(dir, env, "bash", "-ec", script, "bash", umask, e.Root))
	return filepath.Join(dir, "dist")
}

func validateSBOM(e *suite.Env, sbom string) error {
	python, err := e.PythonWith("packages/requirements.txt")
	if err != nil {
		return err
	}
	return e.Run("", nil, python, e.Path("packages/validate_sbom.py"), sbom)
}

// compareSBOM checks an SBOM and an unpacked archive against the modules that the source imports.
func compareSBOM(e *suite.Env, sbom, archive string) error {
	text, err := os.ReadFile(sbom)
	suite.Must(e.T, err)
	binary, err := os.ReadFile(filepath.Join(archive, "bin", "kalda"))
	suite.Must(e.T, err)
	modules, err := e.Output(e.Root, nil, "go", "list", "-deps",
		"-f={{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}{{end}}{{end}}", "./cmd/kalda")
	suite.Must(e.T, err)

	wanted := []string{fmt.Sprintf("%x", sha256.Sum256(binary)), "pkg:golang/stdlib@v1."}
	for module := range strings.FieldsSeq(modules) {
		wanted = append(wanted, "pkg:golang/"+strings.ReplaceAll(module, "+", "%2B"))
		path, _, _ := strings.Cut(module, "@")
		licences, _ := os.ReadDir(filepath.Join(archive, "licenses", path))
		if len(licences) == 0 {
			return fmt.Errorf("the archive has no licence of %s", path)
		}
	}
	return containsAll(string(text), wanted...)
}

func containsAll(text string, parts ...string) error {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return fmt.Errorf("%q is missing from:\n%s", part, text)
		}
	}
	return nil
}
