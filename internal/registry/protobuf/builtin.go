package protobuf

import (
	"embed"
	"io/fs"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/types/descriptorpb"
)

// builtInTexts holds the files that clients import without registering them.
//
//go:embed builtin/google builtin/confluent
var builtInTexts embed.FS

var (
	listBuiltIns   sync.Once
	builtInLoaders map[string]func() (linker.File, error)
)

// builtIns returns a loader for each import path. A file is compiled when a schema first imports it.
func builtIns() map[string]func() (linker.File, error) {
	listBuiltIns.Do(func() {
		builtInLoaders = map[string]func() (linker.File, error){
			"google/protobuf/descriptor.proto": sync.OnceValues(func() (linker.File, error) {
				return linker.NewFile(descriptorpb.File_google_protobuf_descriptor_proto, nil)
			}),
		}
		_ = fs.WalkDir(builtInTexts, "builtin", func(name string, _ fs.DirEntry, err error) error {
			if path := strings.TrimPrefix(name, "builtin/"); strings.HasSuffix(path, ".proto") {
				builtInLoaders[path] = sync.OnceValues(func() (linker.File, error) { return compileBuiltIn(path) })
			}
			return err
		})
	})
	return builtInLoaders
}

func compileBuiltIn(path string) (linker.File, error) {
	text, err := builtInTexts.ReadFile("builtin/" + path)
	if err != nil {
		return nil, err
	}
	return new(compiler).compile(path, string(text), false)
}

// isStandard reports whether a file is built in and comes with protoc.
func isStandard(path string) bool {
	return strings.HasPrefix(path, "google/protobuf/") && builtIns()[path] != nil
}
