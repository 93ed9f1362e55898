// Package metaschemas lets a program postpone the init function of the JSON Schema library until a schema is
// compiled. That function compiles the metaschemas of five drafts, and took a quarter of a node's start.
//
// The library has no option for this, so the package takes the function off the runtime's list. If that list
// is not as expected, it changes nothing, and the function runs before main as usual. See
// docs/adr/0026-postponed-metaschemas.md.
package metaschemas

import (
	"runtime"
	"sync"
	"unsafe"
)

const libraryInitName = "github.com/santhosh-tekuri/jsonschema/v6.init.0"

// initTask has the layout of runtime.initTask. The addresses of its functions follow it in memory.
type initTask struct {
	state     uint32 // 0 until the package's initialization begins
	functions uint32
}

// libraryTask is zero if the program has no such symbol.
//
//go:linkname libraryTask github.com/santhosh-tekuri/jsonschema/v6..inittask
var libraryTask initTask

// postponed is the library's init function, if Postpone has taken it. It is set only before main.
var postponed func()

// Postpone leaves the library's init function to Compile. It must be called from an init function, and only
// in a program in which every use of the library's compiler follows Compile.
func Postpone() {
	// The first function initializes the library's variables, and stays on the list.
	if libraryTask != (initTask{state: 0, functions: 2}) {
		return
	}
	addresses := (*[2]uintptr)(unsafe.Add(unsafe.Pointer(&libraryTask), unsafe.Sizeof(libraryTask)))
	second := &addresses[1]
	if runtime.FuncForPC(*second).Name() != libraryInitName {
		return
	}
	// A func value is a pointer to the address of its code.
	postponed = sync.OnceFunc(*(*func())(unsafe.Pointer(&second)))
	libraryTask.functions = 1
}

// Compile returns once the library has its metaschemas. It is safe for concurrent use.
func Compile() {
	if postponed != nil {
		postponed()
	}
}
