package protobuf

import (
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// decodeBase64 accepts both alphabets, with or without padding. No .proto text that declares anything is
// valid base64, because it has a semicolon or a brace.
func decodeBase64(text string) (raw []byte, ok bool) {
	encoding := base64.RawStdEncoding
	if strings.ContainsAny(text, "-_") {
		encoding = base64.RawURLEncoding
	}
	raw, err := encoding.DecodeString(strings.TrimRight(strings.TrimSpace(text), "="))
	return raw, err == nil
}

// compileDescriptor compiles a serialized FileDescriptorProto. Its custom options are unknown fields until
// their extensions are compiled, and the file may declare those itself. So it can take two passes.
func (c *compiler) compileDescriptor(path string, raw []byte) (linker.Result, error) {
	var size descriptorSize
	if err := size.add(raw, new(fileProto).ProtoReflect().Descriptor(), 0); err != nil {
		return nil, err
	}
	extensions := new(protoregistry.Types)
	file, err := c.printAndCompile(path, raw, extensions)
	if err != nil {
		return nil, err
	}
	visitDeclarations(file, map[string]bool{}, func(d protoreflect.Descriptor) {
		if field, ok := d.(protoreflect.FieldDescriptor); ok && field.IsExtension() {
			_ = extensions.RegisterExtension(dynamicpb.NewExtensionType(field)) // The linker refuses conflicts.
		}
	})
	if extensions.NumExtensions() == 0 {
		return file, nil
	}
	return c.printAndCompile(path, raw, extensions)
}

func (c *compiler) printAndCompile(path string, raw []byte, known *protoregistry.Types,
) (linker.Result, error) {
	descriptor := new(descriptorpb.FileDescriptorProto)
	reader := proto.UnmarshalOptions{Resolver: known, RecursionLimit: maxNesting}
	if err := reader.Unmarshal(raw, descriptor); err != nil {
		return nil, fmt.Errorf("the schema is neither .proto text nor a base64 FileDescriptorProto: %w", err)
	}
	if err := checkDeclarations(descriptor); err != nil {
		return nil, err
	}
	takeOptions(descriptor, anyOption) // Compilers leave none uninterpreted, and the printer trusts them.
	text, err := printFile(descriptor, plainStyle)
	if err != nil {
		return nil, fmt.Errorf("invalid descriptor: %w", err)
	}
	file, err := c.compile(path, text, false)
	if err != nil {
		return nil, fmt.Errorf("in the text of the descriptor: %w", err)
	}
	return file, nil
}

// visitDeclarations visits everything in a file and in its direct and indirect imports.
func visitDeclarations(file protoreflect.FileDescriptor, seen map[string]bool,
	visit func(protoreflect.Descriptor),
) {
	for i := range file.Imports().Len() {
		if imported := file.Imports().Get(i); !seen[imported.Path()] {
			seen[imported.Path()] = true
			visitDeclarations(imported.FileDescriptor, seen, visit)
		}
	}
	_ = walk.Descriptors(file, func(d protoreflect.Descriptor) error {
		visit(d)
		return nil
	})
}
