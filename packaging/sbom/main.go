// Command sbom prints the software bill of materials of a Kalda binary, in CycloneDX 1.6:
//
//	sbom BINARY VERSION
//
// It lists the modules that the linker recorded in the binary. The format's time and serial number are
// optional, and are left out so that a release is reproducible.
package main

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"strings"
)

type bill struct {
	Format      string `json:"bomFormat"`
	SpecVersion string `json:"specVersion"`
	Version     int    `json:"version"`
	Metadata    struct {
		Component component `json:"component"`
	} `json:"metadata"`
	Components   []component  `json:"components"`
	Dependencies []dependency `json:"dependencies"`
}

type component struct {
	Ref     string `json:"bom-ref"`
	Type    string `json:"type"`
	Name    string `json:"name"`
	Version string `json:"version"`
	PURL    string `json:"purl"`
	Hashes  []hash `json:"hashes,omitempty"`
}

type hash struct {
	Algorithm string `json:"alg"`
	Content   string `json:"content"`
}

type dependency struct {
	Ref       string   `json:"ref"`
	DependsOn []string `json:"dependsOn"`
}

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: sbom BINARY VERSION")
		os.Exit(2)
	}
	if err := printBill(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "sbom:", err)
		os.Exit(1)
	}
}

func printBill(path, version string) error {
	binary, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	info, err := buildinfo.Read(bytes.NewReader(binary))
	if err != nil {
		return fmt.Errorf("reading the modules of %s: %w", path, err)
	}
	kalda := newComponent("application", info.Main.Path, "v"+version)
	kalda.Hashes = []hash{{"SHA-256", fmt.Sprintf("%x", sha256.Sum256(binary))}}

	// Vulnerability databases know Go's own packages as the module stdlib.
	libraries := []component{newComponent("library", "stdlib", "v"+strings.TrimPrefix(info.GoVersion, "go"))}
	for _, module := range info.Deps {
		linked := cmp.Or(module.Replace, module)
		libraries = append(libraries, newComponent("library", linked.Path, linked.Version))
	}
	uses := dependency{Ref: kalda.Ref}
	for _, library := range libraries {
		uses.DependsOn = append(uses.DependsOn, library.Ref)
	}

	b := bill{Format: "CycloneDX", SpecVersion: "1.6", Version: 1, Components: libraries}
	b.Metadata.Component = kalda
	b.Dependencies = []dependency{uses}
	encoder := json.NewEncoder(os.Stdout)
	encoder.SetIndent("", "  ")
	return encoder.Encode(b)
}

func newComponent(kind, module, version string) component {
	purl := "pkg:golang/" + module + "@" + url.QueryEscape(version)
	return component{Ref: purl, Type: kind, Name: module, Version: version, PURL: purl}
}
