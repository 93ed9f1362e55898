package protobuf

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// This file accepts texts that protoc refuses, but that Confluent's Java software writes or stores.

const metaPath = "confluent/meta.proto"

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

// importUsedFiles imports the references and built-in files whose types u names without an import, as
// Confluent's registry allows. It reports whether it found any.
func (c *compiler) importUsedFiles(u *unit) (found bool) {
	unlinked, err := u.describe(false)
	if err != nil {
		return false
	}
	wanted := map[protoreflect.FullName]bool{}
	forEachField(unlinked.FileDescriptorProto(), func(f *fieldProto) {
		for _, name := range []string{f.GetTypeName(), f.GetExtendee()} {
			wanted[protoreflect.FullName(strings.TrimPrefix(name, "."))] = true
			wanted[protoreflect.FullName(unlinked.FileDescriptorProto().GetPackage()+"."+name)] = true
		}
	})
	provides := func(file linker.File) bool {
		before := len(wanted)
		_ = walk.Descriptors(file, func(d protoreflect.Descriptor) error {
			delete(wanted, d.FullName())
			return nil
		})
		return len(wanted) < before
	}
	paths := 0
	for _, file := range u.imports {
		provides(file)
		paths += countPublicPaths(file)
	}
	// Only the references that are compiled already are tried, so that a faulty one is not compiled repeatedly.
	for _, path := range slices.Concat(slices.Sorted(maps.Keys(c.files)), slices.Sorted(maps.Keys(builtIns()))) {
		file, err := c.importFile(path)
		if err != nil || !provides(file) {
			continue
		}
		paths += countPublicPaths(file)
		if paths > maxImports {
			return false
		}
		u.imports, found = append(u.imports, file), true
	}
	return found
}

// storedFlaws are the compiler's errors about field numbers and extensions that Confluent's registry does not
// check. The compiler's result is complete in spite of them. It has no types for its errors.
var storedFlaws = []string{
	"tag number 0 must be greater than zero",
	"is in disallowed reserved range",
	"is not in valid range for extended type",
	"extend blocks in proto3 can only be used to define custom options",
}

// lenientHandler lets the compiler continue after one of storedFlaws, if the file is stored.
func (u *unit) lenientHandler() *reporter.Handler {
	return reporter.NewHandler(reporter.NewReporter(func(err reporter.ErrorWithPos) error {
		for _, flaw := range storedFlaws {
			if u.stored && strings.Contains(err.Unwrap().Error(), flaw) {
				return nil
			}
		}
		return err
	}, nil))
}

// isFatal reports whether the compiler met an error that lenientHandler did not let pass.
func isFatal(err error) bool { return err != nil && !errors.Is(err, reporter.ErrInvalidSource) }

// linkLeniently requires only that types exist and have unique names. It interprets all options if it can,
// and otherwise fewer and fewer. The others are kept as they were written.
func (u *unit) linkLeniently() (file linker.Result, err error) {
	isCustom := func(option *rawOption) bool {
		return isMapEntryOption(option) || slices.ContainsFunc(option.Name, (*rawName).GetIsExtension)
	}
	for _, isKept := range []func(*rawOption) bool{isMapEntryOption, isCustom, isAnnotation, anyOption} {
		var unlinked parser.Result
		if unlinked, err = u.describe(false); err != nil {
			return nil, err // It does not depend on the options.
		}
		if file, err = u.linkWithout(unlinked, isKept); err == nil {
			break
		}
	}
	return file, err
}

func anyOption(*rawOption) bool { return true }

// isAnnotation reports whether an option has no effect on how values are written.
func isAnnotation(option *rawOption) bool {
	name := option.Name[0]
	return name.GetIsExtension() ||
		!slices.Contains([]string{"packed", "json_name", "features"}, name.GetNamePart())
}

// linkWithout hides some options from the compiler.
func (u *unit) linkWithout(unlinked parser.Result, isKept func(*rawOption) bool,
) (_ linker.Result, err error) {
	defer recoverCompiler(&err)
	descriptor := unlinked.FileDescriptorProto()
	restoreOptions := takeOptions(descriptor, isKept)
	restoreNames := hideMemberNames(descriptor)
	file, err := linker.Link(unlinked, u.imports, nil, u.lenientHandler())
	if isFatal(err) {
		return nil, err
	}
	restoreNames()
	restoreOptions()
	recognizeMaps(descriptor) // before any option's value is built, which may hold a map
	restoreOptions = takeOptions(descriptor, isKept)
	if err := checkOptionWork(file, u.optionParts); err != nil {
		return nil, err
	}
	if _, err := options.InterpretOptions(file, reporter.NewHandler(nil)); err != nil {
		return nil, err
	}
	restoreOptions()
	file.RemoveAST()
	return file, nil
}

// hideMemberNames makes the names of enum values unique, and those of fields that clash. For protoc an enum's
// values belong to the scope around it, so two enums could not both have UNKNOWN. For Java they can.
func hideMemberNames(file *fileProto) (restore func()) {
	originals := map[*string]string{}
	hide := func(name *string, owner string) {
		originals[name] = *name
		*name = fmt.Sprintf("%s#%s%d", *name, owner, len(originals))
	}
	uses := map[protoreflect.FullName]int{}
	_ = walk.DescriptorProtos(file, func(name protoreflect.FullName, _ proto.Message) error {
		uses[name]++
		return nil
	})
	_ = walk.DescriptorProtos(file, func(name protoreflect.FullName, declaration proto.Message) error {
		switch d := declaration.(type) {
		case *descriptorpb.EnumDescriptorProto:
			for _, value := range d.Value {
				hide(value.Name, d.GetName())
			}
		case *fieldProto:
			if uses[name] > 1 && d.Extendee == nil {
				hide(d.Name, "")
			}
		}
		return nil
	})
	return func() {
		for name, original := range originals {
			*name = original
		}
	}
}

// checkFields refuses a new schema that gives a record no single meaning. No Protobuf library can load one.
func checkFields(file *fileProto) error {
	return walk.DescriptorProtos(file, func(name protoreflect.FullName, declaration proto.Message) error {
		m, _ := declaration.(*messageProto)
		numbers, names := map[int32]bool{}, map[string]bool{}
		for _, f := range m.GetField() {
			switch {
			case numbers[f.GetNumber()]:
				return fmt.Errorf("message %s: two fields have the same tag %d", name, f.GetNumber())
			case names[f.GetName()]:
				return fmt.Errorf("message %s: two fields have the name %s", name, f.GetName())
			}
			numbers[f.GetNumber()], names[f.GetName()] = true, true
		}
		return nil
	})
}

// takeOptions removes the matching uninterpreted options from a file and all its declarations.
func takeOptions(file *fileProto, matches func(*rawOption) bool) (restore func()) {
	optionsField := func(owner protoreflect.Message) protoreflect.FieldDescriptor {
		return owner.Descriptor().Fields().ByName("options")
	}
	listOf := func(owner protoreflect.Message) protoreflect.List {
		all := owner.Mutable(optionsField(owner)).Message()
		return all.Mutable(all.Descriptor().Fields().ByName(uninterpretedOptions)).List()
	}
	taken := map[proto.Message][]protoreflect.Value{}
	take := func(owner proto.Message) {
		if m := owner.ProtoReflect(); !m.Has(optionsField(m)) {
			return
		}
		list, kept := listOf(owner.ProtoReflect()), 0
		for i := range list.Len() {
			if option := list.Get(i); matches(option.Message().Interface().(*rawOption)) {
				taken[owner] = append(taken[owner], option)
			} else {
				list.Set(kept, option)
				kept++
			}
		}
		list.Truncate(kept)
	}
	take(file)
	_ = walk.DescriptorProtos(file, func(_ protoreflect.FullName, declaration proto.Message) error {
		take(declaration)
		m, _ := declaration.(*messageProto)
		for _, numbers := range m.GetExtensionRange() {
			take(numbers)
		}
		return nil
	})
	return func() {
		for owner, values := range taken {
			for _, option := range values {
				listOf(owner.ProtoReflect()).Append(option)
			}
		}
	}
}
