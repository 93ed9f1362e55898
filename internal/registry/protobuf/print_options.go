package protobuf

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

const uninterpretedOptions = "uninterpreted_option"

func (p *printer) optionStatements(options proto.Message) {
	for _, option := range p.options(options) {
		p.line("option %s;", option)
	}
}

func inBrackets(options []string) string {
	if len(options) == 0 {
		return ""
	}
	return " [" + strings.Join(options, ", ") + "]"
}

// fieldOptions includes the two options that a descriptor keeps in the field itself.
func (p *printer) fieldOptions(f *fieldProto) []string {
	var options []string
	if f.DefaultValue != nil {
		options = append(options, "default = "+p.defaultValue(f))
	}
	// Some compilers fill in the default JSON name, and others leave it out.
	if f.JsonName != nil && f.GetJsonName() != camelCase(f.GetName()) {
		options = append(options, "json_name = "+quote(f.GetJsonName()))
	}
	return append(options, p.options(f.Options)...)
}

func (p *printer) defaultValue(f *fieldProto) string {
	text := f.GetDefaultValue()
	isOneToken := !strings.ContainsAny(text, `,]/"'`)
	switch f.GetType() {
	case descriptorpb.FieldDescriptorProto_TYPE_STRING:
		return quote(text)
	case descriptorpb.FieldDescriptorProto_TYPE_FLOAT, descriptorpb.FieldDescriptorProto_TYPE_DOUBLE:
		text = p.float(text)
	case descriptorpb.FieldDescriptorProto_TYPE_BYTES: // The descriptor has it with escapes.
		isOneToken = skipString(text+`";`, '"') == ";"
		text = `"` + text + `"`
	}
	if !isOneToken {
		p.failf("field %q has an invalid default", f.GetName())
	}
	return text
}

// float removes the plus sign from an exponent, which Java's clients cannot parse.
func (p *printer) float(text string) string {
	if p.style == plainStyle {
		return text
	}
	return strings.Replace(text, "e+", "e", 1)
}

// options returns each option as NAME = VALUE. They are always sorted, because a descriptor has no order.
func (p *printer) options(options proto.Message) []string {
	var texts []string
	m := options.ProtoReflect()
	for _, f := range populatedFields(m) {
		name := string(f.Name())
		if f.IsExtension() {
			name = "(." + string(f.FullName()) + ")"
		}
		if name == mapEntryOption || name == uninterpretedOptions {
			continue
		}
		for _, value := range p.optionValues(f, m.Get(f)) {
			texts = append(texts, p.countOption(name)+" = "+value)
		}
	}
	for _, option := range rawOptions(options) {
		if p.spellsEntries || !isMapEntryOption(option) {
			texts = append(texts, p.countOption(rawOptionName(option)+" = "+rawOptionValue(option)))
		}
	}
	return texts
}

// rawOptions returns the options that were kept as they were written.
func rawOptions(options proto.Message) []*rawOption {
	all := options.(interface{ GetUninterpretedOption() []*rawOption }).GetUninterpretedOption()
	return sortedIf(true, all, rawOptionName)
}

func rawOptionName(option *rawOption) string {
	parts := make([]string, len(option.Name))
	for i, part := range option.Name {
		parts[i] = part.GetNamePart()
		if part.GetIsExtension() {
			parts[i] = "(" + parts[i] + ")"
		}
	}
	return strings.Join(parts, ".")
}

func rawOptionValue(option *rawOption) string {
	switch {
	case option.IdentifierValue != nil:
		return option.GetIdentifierValue()
	case option.PositiveIntValue != nil:
		return strconv.FormatUint(option.GetPositiveIntValue(), 10)
	case option.NegativeIntValue != nil:
		return strconv.FormatInt(option.GetNegativeIntValue(), 10)
	case option.DoubleValue != nil:
		text := strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(option.GetDoubleValue(), 'f', -1, 64), "+"))
		if strings.Trim(text, "-0123456789") == "" {
			text += ".0"
		}
		return text
	case option.AggregateValue != nil:
		return "{" + joinTokens(option.GetAggregateValue()) + "}"
	}
	return quote(string(option.StringValue))
}

// joinTokens takes tokens with a space between each two, and removes the spaces that Java's parser refuses:
// after a sign and around a dot.
func joinTokens(text string) string {
	var out strings.Builder
	var previous byte
	followsDot := false // one that is a token, unlike that of "1."
	for text != "" {
		c, rest := text[0], text[1:]
		if c == '"' || c == '\'' {
			rest = skipString(rest, c)
		}
		followsPrefix := strings.HasSuffix(out.String(), "-") || followsDot
		precedesMark := rest != "" && strings.IndexByte(".:,", rest[0]) >= 0
		if c != ' ' || !followsPrefix && !precedesMark {
			out.WriteString(text[:len(text)-len(rest)])
		}
		followsDot = c == '.' && previous == ' '
		previous, text = c, rest
	}
	return out.String()
}

// countOption stops the growth of options before they reach line, where the size is checked: a descriptor
// can repeat a long name with one byte.
func (p *printer) countOption(text string) string {
	p.optionsSize += len(text)
	if p.optionsSize > 2*maxFileSize { // A method's options count twice.
		p.failf("%w", limitError(maxFileSize, "bytes when printed"))
		return ""
	}
	return text
}

func populatedFields(m protoreflect.Message) []protoreflect.FieldDescriptor {
	var fields []protoreflect.FieldDescriptor
	for f := range m.Range {
		fields = append(fields, f)
	}
	return sortedIf(true, fields, protoreflect.FieldDescriptor.Number)
}

// optionValues returns a field's value, or each of its elements, in Protobuf's text format.
func (p *printer) optionValues(f protoreflect.FieldDescriptor, v protoreflect.Value) []string {
	var texts []string
	switch {
	case f.IsMap():
		for key, value := range v.Map().Range {
			texts = append(texts, fmt.Sprintf("{key: %s, value: %s}",
				p.optionValue(f.MapKey(), key.Value()), p.optionValue(f.MapValue(), value)))
		}
		slices.Sort(texts)
	case f.IsList():
		for i := 0; i < v.List().Len() && p.err == nil; i++ {
			texts = append(texts, p.optionValue(f, v.List().Get(i)))
		}
	default:
		texts = append(texts, p.optionValue(f, v))
	}
	return texts
}

func (p *printer) optionValue(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return p.messageLiteral(v.Message())
	case protoreflect.StringKind:
		if f.Syntax() != protoreflect.Proto2 && !utf8.ValidString(v.String()) {
			p.failf("the option %s is not valid UTF-8", f.FullName())
		}
		return quote(v.String())
	case protoreflect.BytesKind:
		return quote(string(v.Bytes()))
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		if v.String() == "-0" { // An integer would lose the sign.
			return "-0.0"
		}
		return p.float(strings.ToLower(strings.TrimPrefix(v.String(), "+"))) // +Inf becomes inf.
	case protoreflect.EnumKind:
		typeName := f.Enum().FullName()
		if p.enums[typeName] == nil {
			p.enums[typeName] = newEnum(f.Enum())
		}
		if name, ok := p.enums[typeName].names[int32(v.Enum())]; ok {
			return p.countOption(name)
		}
	}
	return v.String()
}

func (p *printer) messageLiteral(m protoreflect.Message) string {
	var members []string
	for _, f := range populatedFields(m) {
		value := strings.Join(p.optionValues(f, m.Get(f)), ", ")
		if f.Cardinality() == protoreflect.Repeated {
			value = "[" + value + "]"
		}
		members = append(members, p.countOption(f.TextName())+": "+value)
	}
	return "{" + strings.Join(members, ", ") + "}"
}

// quote returns a string literal. Unlike strconv.Quote, it does not depend on the version of Unicode, which
// would change canonical texts.
func quote(text string) string {
	out := []byte{'"'}
	for i, r := range text {
		switch {
		case r == '"' || r == '\\':
			out = append(out, '\\', byte(r))
		case r == '\n':
			out = append(out, `\n`...)
		case r < ' ' || r == unicode.MaxASCII || !strings.HasPrefix(text[i:], string(r)):
			out = fmt.Appendf(out, `\%03o`, text[i])
		default:
			out = utf8.AppendRune(out, r)
		}
	}
	return string(append(out, '"'))
}

// camelCase returns the default JSON name of a field.
func camelCase(name string) string {
	var out strings.Builder
	for i, r := range name {
		if i > 0 && name[i-1] == '_' {
			r = unicode.ToUpper(r)
		}
		if r != '_' {
			out.WriteRune(r)
		}
	}
	return out.String()
}
