package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strings"
)

// source is a parsed Go file.
type source struct {
	*ast.File
	text string
}

// insertion is text to add to a source.
type insertion struct {
	at   token.Pos
	text string
}

func readSource(path string) (source, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return source{}, err
	}
	return parseSource(path, string(text))
}

func parseSource(path, text string) (source, error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
	return source{file, text}, err
}

func (s source) between(from, to token.Pos) string { return s.text[from-s.FileStart : to-s.FileStart] }

func (s source) textOf(n ast.Node) string { return s.between(n.Pos(), n.End()) }

// declarations leaves out the imports.
func (s source) declarations() []ast.Decl {
	return slices.DeleteFunc(slices.Clone(s.Decls), func(d ast.Decl) bool {
		general, ok := d.(*ast.GenDecl)
		return ok && general.Tok == token.IMPORT
	})
}

// insertionsFor returns what makes s behave like patched while a canary is selected. That is possible if the
// two differ only in their imports and their functions' bodies.
func (s source) insertionsFor(canary string, patched source) (insertions []insertion, possible bool) {
	before, after := s.declarations(), patched.declarations()
	if len(before) != len(after) {
		return nil, false
	}
	for i := range before {
		if s.textOf(before[i]) == patched.textOf(after[i]) {
			continue
		}
		old, wasFunc := before[i].(*ast.FuncDecl)
		changed, isFunc := after[i].(*ast.FuncDecl)
		if !wasFunc || !isFunc || s.textOf(old.Type) != patched.textOf(changed.Type) {
			return nil, false
		}
		branch := fmt.Sprintf("\nif plantedCanary == %q {\n%s\n}\n", canary, patched.callAndReturn(changed))
		insertions = append(insertions, insertion{old.Body.Lbrace + 1, branch})
	}
	for _, spec := range patched.Imports {
		same := func(other *ast.ImportSpec) bool { return s.textOf(other) == patched.textOf(spec) }
		if !slices.ContainsFunc(s.Imports, same) {
			insertions = append(insertions, insertion{s.Name.End(), "\nimport " + patched.textOf(spec)})
		}
	}
	return insertions, true
}

// callAndReturn returns statements that run a function's body. They use a function literal, because in a
// plain block := would declare new variables in place of the parameters and the named results.
func (s source) callAndReturn(fn *ast.FuncDecl) string {
	var parameters, arguments []string
	for _, field := range fn.Type.Params.List {
		kind := s.textOf(field.Type)
		if variadic, ok := field.Type.(*ast.Ellipsis); ok {
			kind = "[]" + s.textOf(variadic.Elt)
		}
		for _, name := range field.Names {
			if name.Name != "_" {
				parameters, arguments = append(parameters, name.Name+" "+kind), append(arguments, name.Name)
			}
		}
	}
	resultsAndBody := s.between(fn.Type.Params.End(), fn.End())
	call := fmt.Sprintf("func(%s)%s(%s)", strings.Join(parameters, ", "), resultsAndBody,
		strings.Join(arguments, ", "))
	if fn.Type.Results == nil {
		return call + "\nreturn"
	}
	return "return " + call
}

// with returns the text after the insertions. An import that several canaries need is added once.
func (s source) with(insertions []insertion) string {
	slices.SortFunc(insertions, func(a, b insertion) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.text, b.text))
	})
	var b strings.Builder
	done := s.FileStart
	for _, next := range slices.Compact(insertions) {
		b.WriteString(s.between(done, next.at))
		b.WriteString(next.text)
		done = next.at
	}
	b.WriteString(s.between(done, s.FileEnd))
	return b.String()
}
