package tidy

import (
	"go/ast"
	"strings"
)

// nonBlockingSockets is the one file whose system calls cannot block.
const nonBlockingSockets = "internal/transport/nonblocking_linux.go"

// checkRawSyscalls forbids system calls that bypass the scheduler. If one blocks, as any write to a stalled
// disk can, the next garbage collection stops the whole process until it returns.
func checkRawSyscalls(r *repo) (out []complaint) {
	for _, s := range r.files {
		if s.ast == nil || s.path == nonBlockingSockets {
			continue
		}
		for node := range ast.Preorder(s.ast) {
			if e, ok := node.(*ast.SelectorExpr); ok && strings.HasPrefix(e.Sel.Name, "RawSyscall") {
				out = append(out, complaint{s.path, r.fset.Position(e.Pos()).Line, "bypasses the scheduler: use Syscall"})
			}
		}
	}
	return sorted(out)
}
