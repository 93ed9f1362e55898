package released

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestPublicGoAPI(t *testing.T) {
	var present []string
	for _, pkg := range []string{"embed", "raft", "recipes"} {
		paths, err := filepath.Glob(filepath.Join(moduleRoot, pkg, "*.go"))
		check(t, err)
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			check(t, err)
			present = append(present, withPrefix(pkg, exportedDeclarations(file))...)
		}
	}
	requireAll(t, "api.txt", present)
}

func exportedDeclarations(file *ast.File) (items []string) {
	removePrivateNames(file)
	for _, declaration := range file.Decls {
		switch d := declaration.(type) {
		case *ast.FuncDecl:
			items = append(items, describeFunction(d)...)
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				switch s := spec.(type) {
				case *ast.TypeSpec:
					items = append(items, describeType(s)...)
				case *ast.ValueSpec:
					items = append(items, describeValues(d.Tok, s)...)
				}
			}
		}
	}
	return items
}

// removePrivateNames removes the names that callers cannot depend on: those of parameters and results, and
// those of unexported types behind a pointer.
func removePrivateNames(file *ast.File) {
	ast.Inspect(file, func(node ast.Node) bool {
		if pointer, ok := node.(*ast.StarExpr); ok {
			if name, ok := pointer.X.(*ast.Ident); ok && !name.IsExported() && types.Universe.Lookup(name.Name) == nil {
				name.Name = "unexported"
			}
		}
		if signature, ok := node.(*ast.FuncType); ok {
			for _, list := range []*ast.FieldList{signature.Params, signature.Results} {
				if list == nil {
					continue
				}
				var unnamed []*ast.Field
				for _, field := range list.List {
					unnamed = append(unnamed, slices.Repeat([]*ast.Field{{Type: field.Type}}, max(1, len(field.Names)))...)
				}
				list.List = unnamed
			}
		}
		return true
	})
}

func describeFunction(d *ast.FuncDecl) []string {
	if !d.Name.IsExported() {
		return nil
	}
	signature := d.Name.Name + strings.TrimPrefix(types.ExprString(d.Type), "func")
	if d.Recv == nil {
		return []string{"func " + signature}
	}
	receiver := types.ExprString(d.Recv.List[0].Type)
	if !ast.IsExported(strings.TrimPrefix(receiver, "*")) {
		return nil
	}
	return []string{"func (" + receiver + ") " + signature}
}

// describeType gives each exported field of a struct an item of its own, so that fields may be added. An
// interface is one item, because a new method would break the types that implement it.
func describeType(s *ast.TypeSpec) []string {
	if !s.Name.IsExported() {
		return nil
	}
	name := "type " + s.Name.Name
	if s.Assign.IsValid() {
		name += " ="
	}
	structure, ok := s.Type.(*ast.StructType)
	if !ok {
		return []string{name + " " + types.ExprString(s.Type)}
	}
	items := []string{name + " struct"}
	for _, field := range structure.Fields.List {
		fieldType := types.ExprString(field.Type)
		if len(field.Names) == 0 && ast.IsExported(fieldType[strings.LastIndexAny(fieldType, "*.")+1:]) {
			items = append(items, name+" embeds "+fieldType)
		}
		for _, fieldName := range field.Names {
			if fieldName.IsExported() {
				items = append(items, name+" field "+fieldName.Name+" "+fieldType)
			}
		}
	}
	return items
}

// describeValues includes the value of a constant, but not that of a variable: the text of an error may change.
func describeValues(keyword token.Token, s *ast.ValueSpec) (items []string) {
	for i, name := range s.Names {
		item := keyword.String() + " " + name.Name
		if s.Type != nil {
			item += " " + types.ExprString(s.Type)
		}
		if keyword == token.CONST && i < len(s.Values) {
			item += " = " + types.ExprString(s.Values[i])
		}
		if name.IsExported() {
			items = append(items, item)
		}
	}
	return items
}
