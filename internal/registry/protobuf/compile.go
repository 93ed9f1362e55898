package protobuf

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"

	"github.com/kalda/kalda/internal/registry/schema"
)

// compiler compiles one schema and the references that it imports.
type compiler struct {
	texts map[string]string      // by import path
	files map[string]linker.File // nil while a file is being compiled
}

func newCompiler(source schema.Source) (*compiler, error) {
	c := &compiler{texts: map[string]string{}, files: map[string]linker.File{}}
	size := 0
	for _, imported := range source.Imports {
		c.texts[imported.Name] = imported.Text
		size += len(imported.Text)
	}
	switch {
	case len(c.texts) > maxImports:
		return nil, limitError(maxImports, "references")
	case size > maxImportsSize:
		return nil, limitError(maxImportsSize, "bytes of references")
	}
	return c, nil
}

// compile compiles a file in either form. stored means that a registry has accepted it.
func (c *compiler) compile(path, text string, stored bool) (linker.Result, error) {
	switch {
	case len(text) > maxFileSize:
		return nil, limitError(maxFileSize, "bytes")
	case strings.TrimSpace(text) == "":
		return nil, errors.New("the schema is empty")
	}
	if raw, ok := decodeBase64(text); ok {
		return c.compileDescriptor(path, raw)
	}
	file, err := c.compileText(path, text, stored)
	if located, ok := errors.AsType[reporter.ErrorWithPos](err); ok {
		return nil, errorAt(located.GetPosition(), fmt.Errorf("%.500s", located.Unwrap().Error()))
	}
	return file, err
}

func errorAt(place ast.SourcePos, err error) error {
	if place.Line == 0 {
		return err
	}
	return fmt.Errorf("line %d, column %d: %w", place.Line, place.Col, err)
}

// parseText reports an error by its place in the text as it was sent.
func parseText(path, text string, stored bool) (*ast.FileNode, error) {
	text, err := prepareText(text)
	if err != nil {
		return nil, err
	}
	tree, syntaxErr := parser.Parse(path, strings.NewReader(text), reporter.NewHandler(nil))
	if syntaxErr == nil {
		return tree, nil
	}
	if text, err = prepareText(standardizeSyntax(text, stored)); err != nil {
		return nil, syntaxErr
	}
	if tree, err = parser.Parse(path, strings.NewReader(text), reporter.NewHandler(nil)); err != nil {
		return nil, syntaxErr
	}
	return tree, restoreHyphens(tree)
}

func (c *compiler) compileText(path, text string, stored bool) (linker.Result, error) {
	tree, err := parseText(path, text, stored)
	if err != nil {
		return nil, err
	}
	dropEmptyOneofs(tree)
	u := &unit{tree: tree, stored: stored}
	if u.optionParts, err = checkSyntaxTree(tree); err != nil {
		return nil, err
	}
	if err := c.importAll(u); err != nil {
		return nil, err
	}
	file, strictErr := u.linkStrictly()
	if strictErr == nil || errors.Is(strictErr, schema.ErrLimit) && !stored {
		return file, strictErr
	}
	file, err = u.linkLeniently()
	if err != nil && !errors.Is(err, schema.ErrLimit) && c.importUsedFiles(u) {
		file, err = u.linkLeniently()
	}
	if err == nil && !stored {
		err = checkFields(file.FileDescriptorProto())
	}
	if err != nil {
		return nil, cmp.Or(u.missingImport, err)
	}
	return file, nil
}

// unit is a parsed file with its compiled imports.
type unit struct {
	tree        *ast.FileNode
	imports     linker.Files
	optionParts int
	stored      bool
	// missingImport is about the first import that has no reference. It matters only if a type is missing too.
	missingImport error
}

func (c *compiler) importAll(u *unit) error {
	paths := 0
	for _, declaration := range u.tree.Decls {
		statement, ok := declaration.(*ast.ImportNode)
		if !ok {
			continue
		}
		path := statement.Name.AsString()
		file, err := c.importFile(path)
		if err != nil {
			err = errorAt(u.tree.NodeInfo(statement).Start(), fmt.Errorf("import %.200q: %w", path, err))
		}
		if _, isReference := c.texts[path]; err != nil && !isReference {
			u.missingImport = cmp.Or(u.missingImport, err)
			file, err = c.compileText(path, "", true)
		}
		if err != nil {
			return err
		}
		u.imports = append(u.imports, file)
		paths += countPublicPaths(file)
		if paths > maxImports {
			return limitError(maxImports, "direct and public imports")
		}
	}
	if u.imports.FindFileByPath(metaPath) != nil || !usesConfluentOptions(u.tree) {
		return nil
	}
	meta, err := c.importFile(metaPath)
	u.imports = append(u.imports, meta)
	return err
}

// importFile prefers a reference to a built-in file, except for google/protobuf: the compiler and the JSON
// forms depend on the exact fields of those types.
func (c *compiler) importFile(path string) (linker.File, error) {
	text, isReference := c.texts[path]
	load := builtIns()[path]
	file, isStarted := c.files[path]
	switch {
	case load != nil && (!isReference || isStandard(path)):
		return load()
	case !isReference:
		return nil, errors.New("no reference has this name, and the file is not built in")
	case file != nil:
		return file, nil
	case isStarted:
		return nil, errors.New("the imports form a cycle")
	}
	c.files[path] = nil
	file, err := c.compile(path, text, true)
	c.files[path] = file
	return file, err
}

// describe returns the file's descriptor, with names and options still unresolved.
func (u *unit) describe(validate bool) (parser.Result, error) {
	unlinked, err := parser.ResultFromAST(u.tree, validate, u.lenientHandler())
	if isFatal(err) {
		return nil, err
	}
	file := unlinked.FileDescriptorProto()
	for _, implied := range u.imports[len(file.Dependency):] {
		file.Dependency = append(file.Dependency, implied.Path())
	}
	return unlinked, checkDeclarations(file)
}

// linkStrictly accepts what protoc accepts.
func (u *unit) linkStrictly() (_ linker.Result, err error) {
	defer recoverCompiler(&err)
	unlinked, err := u.describe(true)
	if err != nil {
		return nil, err
	}
	handler, symbols := reporter.NewHandler(nil), new(linker.Symbols)
	file, err := linker.Link(unlinked, u.imports, symbols, handler)
	if err != nil {
		return nil, err
	}
	if err := checkOptionWork(file, u.optionParts); err != nil {
		return nil, err
	}
	if _, err := options.InterpretOptions(file, handler); err != nil {
		return nil, err
	}
	if err := file.ValidateOptions(handler, symbols); err != nil {
		return nil, err
	}
	file.RemoveAST()
	return file, handler.Error()
}

// recoverCompiler turns a panic into an error, as the library's own driver does. Some invalid options cause
// one.
func recoverCompiler(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the schema cannot be compiled: %v", cause)
	}
}
