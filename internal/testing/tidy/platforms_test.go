//go:build long

package tidy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestTypesOnOtherPlatforms finds code that would not compile for a platform of the releases. A type check
// takes seconds where a compilation of all dependencies takes minutes.
func TestTypesOnOtherPlatforms(t *testing.T) {
	for _, platform := range []string{"windows/amd64", "darwin/arm64", "linux/arm64"} {
		t.Run(platform, func(t *testing.T) {
			goos, goarch, _ := strings.Cut(platform, "/")
			fset, checked := token.NewFileSet(), map[string]*types.Package{"unsafe": types.Unsafe}
			for _, p := range listProductPackages(t, goos, goarch) {
				if p.ImportPath == "unsafe" {
					continue
				}
				config := types.Config{
					Importer:         packageImporter{checked, p.ImportMap},
					Sizes:            types.SizesFor("gc", goarch),
					IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath, module),
					Error:            func(err error) { t.Error(err) },
				}
				checked[p.ImportPath], _ = config.Check(p.ImportPath, fset, p.parse(t, fset), nil)
			}
			if checked[module+"/internal/platform"] == nil {
				t.Error("the package with the platforms' code was not checked")
			}
		})
	}
}

// listedPackage is a part of the output of "go list -json".
type listedPackage struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
}

// listProductPackages returns the packages of the binary and of the libraries, each after those it imports.
func listProductPackages(t *testing.T, goos, goarch string) (packages []listedPackage) {
	list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap",
		module+"/cmd/...", module+"/embed", module+"/raft", module+"/recipes")
	list.Env, list.Stderr = append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0"), t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			t.Fatal(err)
		}
		packages = append(packages, p)
	}
	return packages
}

func (p listedPackage) parse(t *testing.T, fset *token.FileSet) (files []*ast.File) {
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	return files
}

// packageImporter resolves the imports of one package.
type packageImporter struct {
	checked  map[string]*types.Package
	vendored map[string]string
}

func (i packageImporter) Import(path string) (*types.Package, error) {
	if vendored, ok := i.vendored[path]; ok {
		path = vendored
	}
	if p := i.checked[path]; p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("go list did not name %s before its importer", path)
}
