package protobuf

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

const (
	proto2   = "proto2"
	editions = "editions"
)

// style chooses among the texts of a descriptor.
type style struct {
	spellsEntries bool // An entry type that is marked as spelled out does not become map<K, V>.
	normalize     bool
}

var (
	plainStyle     = style{} // It must not change, because it identifies the texts that 0.4.0 stored.
	canonicalStyle = style{spellsEntries: true}
	normalStyle    = style{normalize: true}
)

// printer writes a descriptor as .proto text. The descriptor may come straight from a client, so the printer
// trusts none of its names and indexes. The compiler checks the rest when it reads the text.
type printer struct {
	style
	syntax      string
	out         []byte
	enums       map[protoreflect.FullName]*enum // those that options use
	depth       int
	optionsSize int   // the bytes of all options that have been formatted so far
	err         error // the first one
}

func printFile(file *descriptorpb.FileDescriptorProto, style style) (string, error) {
	p := &printer{syntax: cmp.Or(file.GetSyntax(), proto2), style: style}
	p.enums = map[protoreflect.FullName]*enum{}
	if p.syntax == editions {
		p.line("edition = %s;", quote(strings.TrimPrefix(file.GetEdition().String(), "EDITION_")))
	} else {
		p.line("syntax = %s;", quote(p.syntax))
	}
	scopeName := ""
	if file.GetPackage() != "" {
		p.line("package %s;", p.fullName(file.GetPackage()))
		scopeName = "." + file.GetPackage()
	}
	p.gap()
	p.imports(file)
	p.gap()
	p.optionStatements(file.Options)
	p.declarations(scopeName, &descriptorpb.DescriptorProto{
		NestedType: file.MessageType, EnumType: file.EnumType, Extension: file.Extension,
	})
	for _, service := range file.Service {
		p.service(service)
	}
	p.removeGap()
	return string(p.out), p.err
}

func (p *printer) failf(format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf(format, args...)
	}
}

func (p *printer) line(format string, args ...any) {
	if p.err != nil {
		return
	}
	p.out = append(p.out, strings.Repeat("  ", p.depth)...)
	p.out = fmt.Appendf(p.out, format, args...)
	p.out = append(p.out, '\n')
	if len(p.out) > maxFileSize {
		p.err = limitError(maxFileSize, "bytes when printed")
	}
}

// gap writes an empty line, except after another or at the start of a block.
func (p *printer) gap() {
	if !bytes.HasSuffix(p.out, []byte("\n\n")) && !bytes.HasSuffix(p.out, []byte("{\n")) {
		p.out = append(p.out, '\n')
	}
}

func (p *printer) removeGap() {
	if bytes.HasSuffix(p.out, []byte("\n\n")) {
		p.out = p.out[:len(p.out)-1]
	}
}

func (p *printer) open(heading string) {
	p.gap()
	p.line("%s {", heading)
	p.depth++
}

func (p *printer) close() {
	p.removeGap()
	p.depth--
	p.line("}")
	p.gap()
}

func (p *printer) name(name string) string {
	if !isWireName(name) || strings.Contains(name, ".") {
		p.failf("%.100q is not a valid name", name)
	}
	return name
}

func (p *printer) fullName(name string) string {
	if !isWireName(name) {
		p.failf("%.100q is not a valid full name", name)
	}
	return name
}

// sortedIf returns a sorted copy of items, or items itself if sort is false.
func sortedIf[T any, K cmp.Ordered](sort bool, items []T, key func(T) K) []T {
	if !sort {
		return items
	}
	return slices.SortedStableFunc(slices.Values(items), func(a, b T) int { return cmp.Compare(key(a), key(b)) })
}

func (p *printer) imports(file *descriptorpb.FileDescriptorProto) {
	modifiers := map[int32]string{}
	for _, i := range file.WeakDependency {
		modifiers[i] = "weak "
	}
	for _, i := range file.PublicDependency {
		modifiers[i] = "public "
	}
	var imports []string
	for i, path := range file.Dependency {
		imports = append(imports, modifiers[int32(i)]+quote(path))
	}
	if p.normalize {
		slices.Sort(imports)
	}
	for _, text := range imports {
		p.line("import %s;", text)
	}
}

func (p *printer) enum(enum *descriptorpb.EnumDescriptorProto) {
	p.open("enum " + p.name(enum.GetName()))
	p.optionStatements(enum.Options)
	start := (*descriptorpb.EnumDescriptorProto_EnumReservedRange).GetStart
	for _, r := range sortedIf(p.normalize, enum.ReservedRange, start) {
		p.line("reserved %s;", formatRange(r.GetStart(), r.GetEnd(), math.MaxInt32))
	}
	p.reservedNames(enum.ReservedName)
	rank := func(value *descriptorpb.EnumValueDescriptorProto) int64 {
		if value == enum.Value[0] { // The first value is the default, so it stays first.
			return math.MinInt64
		}
		return int64(value.GetNumber())
	}
	for _, value := range sortedIf(p.normalize, enum.Value, rank) {
		p.line("%s = %d%s;", p.name(value.GetName()), value.GetNumber(), inBrackets(p.options(value.Options)))
	}
	p.close()
}

func formatRange(first, last, highest int32) string {
	switch last {
	case first:
		return strconv.Itoa(int(first))
	case highest:
		return fmt.Sprintf("%d to max", first)
	}
	return fmt.Sprintf("%d to %d", first, last)
}

func (p *printer) reservedNames(names []string) {
	for _, name := range sortedIf(p.normalize, names, func(name string) string { return name }) {
		if p.syntax == editions {
			p.line("reserved %s;", p.name(name))
		} else {
			p.line("reserved %s;", quote(name))
		}
	}
}

func (p *printer) service(service *descriptorpb.ServiceDescriptorProto) {
	parameter := func(isStream bool, typeName string) string {
		if isStream {
			return "stream " + p.fullName(typeName)
		}
		return p.fullName(typeName)
	}
	p.open("service " + p.name(service.GetName()))
	p.optionStatements(service.Options)
	for _, m := range service.Method {
		heading := fmt.Sprintf("rpc %s(%s) returns (%s)", p.name(m.GetName()),
			parameter(m.GetClientStreaming(), m.GetInputType()), parameter(m.GetServerStreaming(), m.GetOutputType()))
		if len(p.options(m.Options)) == 0 {
			p.line("%s;", heading)
			continue
		}
		p.open(heading)
		p.optionStatements(m.Options)
		p.close()
	}
	p.close()
}
