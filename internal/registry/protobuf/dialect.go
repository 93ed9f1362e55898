package protobuf

import (
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// This file accepts texts that protoc refuses, but that Confluent's Java software writes or stores.

const (
	metaPath       = "confluent/meta.proto"
	mapEntryOption = "map_entry"
)

// usesConfluentOptions reports whether a file has an option such as (confluent.field_meta), which implies the
// import of metaPath.
func usesConfluentOptions(tree *ast.FileNode) (found bool) {
	_ = ast.Walk(tree, &ast.SimpleVisitor{DoVisitFieldReferenceNode: func(n *ast.FieldReferenceNode) error {
		name := string(n.Name.AsIdentifier())
		if strings.HasPrefix(name, "confluent.") && strings.HasSuffix(name, "_meta") {
			found = true
		}
		return nil
	}})
	return found
}

// rewriteMapEntries handles a file that spells a map as its descriptor does: as a repeated field of a message
// with `option map_entry = true`. It returns a text with map<K, V> instead.
func (u *unit) rewriteMapEntries() (text string, ok bool) {
	unlinked, err := u.describe(false)
	if err != nil {
		return "", false
	}
	entries := takeMapEntryOptions(unlinked.FileDescriptorProto())
	if len(entries) == 0 {
		return "", false
	}
	file, err := u.link(unlinked)
	if err != nil {
		return "", false
	}
	for _, entry := range entries {
		entry.Options = &descriptorpb.MessageOptions{MapEntry: new(true)}
	}
	text, err = printFile(file.FileDescriptorProto(), false)
	return text, err == nil
}

// takeMapEntryOptions removes each map_entry option, and returns the messages in which it was true.
func takeMapEntryOptions(file *descriptorpb.FileDescriptorProto) (entries []*descriptorpb.DescriptorProto) {
	removeOptions(file, func(owner proto.Message, option *descriptorpb.UninterpretedOption) bool {
		message, ok := owner.(*descriptorpb.DescriptorProto)
		if !ok || option.Name[0].GetIsExtension() || option.Name[0].GetNamePart() != mapEntryOption {
			return false
		}
		if option.GetIdentifierValue() == "true" {
			entries = append(entries, message)
		}
		return true
	})
	return entries
}

// linkLeniently requires only that names are unique and types exist. It drops custom and invalid options.
func (u *unit) linkLeniently() (linker.Result, error) {
	unlinked, err := u.describe(false)
	if err != nil {
		return nil, err
	}
	descriptor := unlinked.FileDescriptorProto()
	takeMapEntryOptions(descriptor)
	removeOptions(descriptor, func(_ proto.Message, option *descriptorpb.UninterpretedOption) bool {
		return slices.ContainsFunc(option.Name, (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension)
	})
	file, err := linker.Link(unlinked, u.imports, nil, reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	if _, err := options.InterpretOptionsLenient(file); err != nil {
		return nil, err
	}
	removeOptions(descriptor, func(proto.Message, *descriptorpb.UninterpretedOption) bool { return true })
	file.RemoveAST()
	return file, nil
}

// removeOptions removes the matching uninterpreted options from a file and all its declarations.
func removeOptions(file *descriptorpb.FileDescriptorProto,
	matches func(owner proto.Message, option *descriptorpb.UninterpretedOption) bool,
) {
	filter := func(_ protoreflect.FullName, owner proto.Message) error {
		declaration := owner.ProtoReflect()
		all := declaration.Get(declaration.Descriptor().Fields().ByName("options")).Message()
		if !all.IsValid() {
			return nil
		}
		list := all.Mutable(all.Descriptor().Fields().ByName(uninterpretedOptions)).List()
		kept := 0
		for i := range list.Len() {
			if !matches(owner, list.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption)) {
				list.Set(kept, list.Get(i))
				kept++
			}
		}
		list.Truncate(kept)
		return nil
	}
	_ = filter("", file)
	_ = walk.DescriptorProtos(file, filter)
}
