package pages

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/query/schemaquery"
	"github.com/kalda/kalda/internal/registry/client"
)

const (
	maxSchemaLines = 20_000
	// maxIndentation bounds a schema's size times its depth, which is about what indenting can add.
	maxIndentation = 8 << 20
)

var errNoRegistry = refuse(http.StatusNotFound, "This node has no schema registry. Set kalda.schema.registry.listener, or kalda.console.schema.registry.url.")

type subjectList struct {
	Subjects []client.Schema // without their texts
	Pager    pager
}

// subjectsPage lists each subject's latest version or, for an id, the versions that have it.
func subjectsPage(ctx context.Context, r *request) (any, error) {
	versions, err := listedVersions(ctx, r)
	if err != nil {
		return nil, schemaquery.Refusal(err)
	}
	versions = slices.DeleteFunc(versions, func(v client.Reference) bool { return !r.matches(v.Subject) })
	var list subjectList
	versions, list.Pager = paginate(r, "page", versions)
	for _, v := range versions {
		row := client.Schema{Subject: v.Subject, Version: v.Version}
		found, err := r.schemas.Version(ctx, v.Subject, v.Version)
		if err == nil {
			row.Version, row.ID, row.Type = found.Version, found.ID, found.Type
		}
		r.warn(err)
		list.Subjects = append(list.Subjects, row)
	}
	return &list, nil
}

func listedVersions(ctx context.Context, r *request) (versions []client.Reference, err error) {
	if r.schemas == nil {
		return nil, errNoRegistry
	}
	if r.Query.Has("id") {
		id, err := r.positiveParameter("id", 0)
		if err != nil {
			return nil, err
		}
		return r.schemas.VersionsOf(ctx, id, r.Query.Get("subject"))
	}
	subjects, err := r.schemas.Subjects(ctx)
	for _, subject := range subjects {
		versions = append(versions, client.Reference{Subject: subject, Version: client.Latest})
	}
	return versions, err
}

func (r *request) positiveParameter(name string, missing int32) (int32, error) {
	if r.Query.Get(name) == "" {
		return missing, nil
	}
	n, err := strconv.ParseInt(r.Query.Get(name), 10, 32)
	if err != nil || n < 1 {
		return 0, refuse(http.StatusBadRequest, "The parameter %s must be a whole number, 1 or more.", name)
	}
	return int32(n), nil
}

type schemaDetail struct {
	client.Schema
	Versions []int32 // the newest first
	Previous int32   // 0 for the first version
	Base     int32   // the version that it is compared with, or 0
	Lines    []sourceLine

	Compatibility string // the subject's level, or empty if that is unknown
}

// Count returns the number of lines with a change.
func (d *schemaDetail) Count(change string) (n int) {
	for _, line := range d.Lines {
		if line.Change == change {
			n++
		}
	}
	return n
}

func schemaPage(ctx context.Context, r *request) (_ any, err error) {
	if r.schemas == nil {
		return nil, errNoRegistry
	}
	d, wanted := new(schemaDetail), client.Reference{Subject: r.Query.Get("subject")}
	if wanted.Version, err = r.positiveParameter("version", client.Latest); err != nil {
		return nil, err
	}
	if d.Base, err = r.positiveParameter("base", 0); err != nil {
		return nil, err
	}
	if d.Schema, err = r.schemas.Version(ctx, wanted.Subject, wanted.Version); err != nil {
		return nil, schemaquery.Refusal(err)
	}
	r.Title = d.Subject
	d.Versions, err = r.schemas.Versions(ctx, d.Subject)
	r.warn(err)
	d.Compatibility, err = r.schemas.Compatibility(ctx, d.Subject)
	if err != nil {
		r.warn(fmt.Errorf("compatibility level: %w", err))
	}
	if i := slices.Index(d.Versions, d.Version); i > 0 {
		d.Previous = d.Versions[i-1]
	}
	slices.Reverse(d.Versions)
	if d.Base == 0 {
		d.Lines = appendLines(nil, "", r.schemaLines(d.Text)...)
		return d, nil
	}
	base, err := r.schemas.Version(ctx, d.Subject, d.Base)
	if err != nil {
		return nil, schemaquery.Refusal(err)
	}
	d.Lines = slices.Concat(diffLines(referenceLines(base), referenceLines(d.Schema)),
		foldUnchanged(diffLines(r.schemaLines(base.Text), r.schemaLines(d.Text))))
	return d, nil
}

// referenceLines lets a comparison show a version that differs only in what it refers to.
func referenceLines(s client.Schema) (lines []string) {
	for _, to := range s.References {
		comment := fmt.Sprintf("// %s is version %d of %s", to.Name, to.Version, to.Subject)
		lines = append(lines, displayName(comment))
	}
	return lines
}

// schemaLines returns a schema's printable lines. A registry stores JSON without line breaks.
func (r *request) schemaLines(text string) []string {
	var indented bytes.Buffer
	data := []byte(text)
	if jsonDepth(data) <= maxIndentation/(len(data)+1) && json.Indent(&indented, data, "", "  ") == nil {
		text = indented.String()
	}
	lines := strings.SplitN(strings.TrimSpace(text), "\n", maxSchemaLines+1)
	if len(lines) > maxSchemaLines {
		lines = lines[:maxSchemaLines]
		r.warn(fmt.Errorf("only the first %s of a schema are shown", plural(maxSchemaLines, "line")))
	}
	for i, line := range lines {
		lines[i] = escapeInvisible(strings.TrimSuffix(line, "\r"), "\t")
	}
	return lines
}
