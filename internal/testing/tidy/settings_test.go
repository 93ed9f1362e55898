package tidy

import (
	"go/ast"
	"go/token"
)

// checkSettings closes the two ways around the declared settings that the compiler leaves open: making up a
// setting outside its package, and assigning to a declared one. Tests may make up settings.
func checkSettings(r *repo) (out []complaint) {
	for _, s := range r.production() {
		for node := range ast.Preorder(s.ast) {
			switch n := node.(type) {
			case *ast.CompositeLit:
				if settingsMember(n.Type) != "" {
					out = append(out, r.at(s, n, "makes up a setting: declare it in that package's keys.go"))
				}
			case *ast.CallExpr:
				if settingsMember(n.Fun) != "Key" {
					continue
				}
				if _, isLiteral := n.Args[0].(*ast.BasicLit); isLiteral {
					out = append(out, r.at(s, n, "names a setting by a literal: declare it in that package's keys.go"))
				}
			case *ast.AssignStmt:
				for _, target := range n.Lhs {
					if n.Tok == token.ASSIGN && settingsMember(target) != "" {
						out = append(out, r.at(s, n, "assigns to a declared setting"))
					}
				}
			}
		}
	}
	return sorted(out)
}

// settingsMember returns X for the expressions setting.X and zksetting.X, and "" for any other.
func settingsMember(e ast.Expr) string {
	if selector, ok := e.(*ast.SelectorExpr); ok {
		if pkg, ok := selector.X.(*ast.Ident); ok && (pkg.Name == "setting" || pkg.Name == "zksetting") {
			return selector.Sel.Name
		}
	}
	return ""
}
