package tidy

import (
	"go/ast"
	"slices"
)

// publicPackages are those that other modules import.
var publicPackages = []string{"raft", "recipes", "embed"}

// checkPublicAPI rejects exported declarations that mention an internal package, whose types users cannot
// name, or kmsg, whose versions would become part of the API.
func checkPublicAPI(r *repo) (out []complaint) {
	hidden := []string{module + "/internal", kmsg, kbin}
	for _, s := range r.production() {
		if !anyWithin(s.dir(), publicPackages) {
			continue
		}
		imports := importNames(s.ast)
		visitExported(s.ast, func(sel *ast.SelectorExpr) {
			if pkg, ok := sel.X.(*ast.Ident); ok && anyWithin(imports[pkg.Name], hidden) {
				out = append(out, r.at(s, sel, "the public API shows %s.%s: wrap it", pkg.Name, sel.Sel.Name))
			}
		})
	}
	return out
}

// visitExported visits the qualified names in exported declarations, without function bodies and unexported
// fields.
func visitExported(root ast.Node, visit func(*ast.SelectorExpr)) {
	ast.Inspect(root, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			return n.Name.IsExported() && ast.IsExported(funcName(n))
		case *ast.BlockStmt:
			return false
		case *ast.TypeSpec:
			return n.Name.IsExported()
		case *ast.ValueSpec:
			return slices.ContainsFunc(n.Names, (*ast.Ident).IsExported)
		case *ast.StructType:
			for _, f := range n.Fields.List {
				if len(f.Names) == 0 || slices.ContainsFunc(f.Names, (*ast.Ident).IsExported) {
					visitExported(f.Type, visit)
				}
			}
			return false
		case *ast.SelectorExpr:
			visit(n)
		}
		return true
	})
}
