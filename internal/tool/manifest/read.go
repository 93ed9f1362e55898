// Package manifest reads and writes the files of `kalda apply`: YAML or JSON documents with topics and users.
//
// Reading has three steps. files.go finds the files, document.go parses each into documents, and a reader
// for the document's form adds its entries to a desired.State. Every step goes on after an error, so that one
// run names all mistakes, each with its file and line.
package manifest

import (
	_ "embed"
	"io"

	"go.yaml.in/yaml/v3"

	"github.com/kalda/kalda/internal/core/desired"
)

// Schema is the JSON Schema of a document in Kalda's own form.
//
//go:embed kalda-apply.schema.json
var Schema string

// reader collects the entries of all files.
type reader struct {
	desired.Findings
	state desired.State

	file       string // the name of the one that is being read
	valuesLeft int    // of maxValues
	hasSection bool   // Some document has the key topics or users, even if nothing is below it.

	strimzi strimziCluster
}

// Read reads files and folders. The path "-" stands for stdin. The state is usable only if there are no
// errors.
func Read(paths []string, stdin io.Reader) (*desired.State, desired.Findings) {
	return ReadForCluster(paths, stdin, "")
}

// ReadForCluster is Read, but skips those of Strimzi's resources that are not for one of its clusters, which
// is given as [NAMESPACE/]NAME. An empty name skips none.
func ReadForCluster(paths []string, stdin io.Reader, cluster string) (*desired.State, desired.Findings) {
	r := &reader{valuesLeft: maxValues, strimzi: strimziCluster{chosen: cluster}}
	for _, file := range findFiles(paths, &r.Findings) {
		data, err := readFile(file, stdin)
		if err != nil {
			r.Failf(desired.Place{File: file}, "%v", err)
			continue
		}
		r.readContent(file, data)
	}
	r.checkChosenCluster(desired.Place{File: paths[0]})
	r.state.Check(&r.Findings)
	if len(r.Errors) == 0 && r.entries() == 0 && !r.hasSection {
		r.Failf(desired.Place{File: paths[0]}, "no topic or user was found; a folder is searched for *.yaml, *.yml and *.json")
	}
	return &r.state, r.Findings
}

func (r *reader) entries() int { return len(r.state.Topics) + len(r.state.Users) }

func (r *reader) readContent(file string, data []byte) {
	r.file = file
	entries, errors := r.entries(), len(r.Errors)
	for _, document := range r.parse(data) {
		r.readDocument(document)
	}
	if r.entries() == entries && len(r.Errors) == errors {
		r.Warnf(desired.Place{File: file}, "this file has no effect, because it names no topic or user")
	}
}

// readDocument hands a document to the reader for its form.
func (r *reader) readDocument(root *yaml.Node) {
	if isKubernetesResource(root) {
		r.readResource(root)
	} else {
		r.readOwnForm(root)
	}
}

func (r *reader) place(n *yaml.Node) desired.Place { return desired.Place{File: r.file, Line: n.Line} }

func (r *reader) failf(n *yaml.Node, format string, args ...any) {
	r.Failf(r.place(n), format, args...)
}
