package schemagen

import (
	"fmt"
	"strings"
)

// Avro returns an Avro schema on one line. Some are invalid.
func Avro(seed, variant uint64) string {
	var g avroGenerator
	d, root := dice{seed, variant}, avroPlace{name: "T"}
	if seed%8 == 0 {
		return g.anyType(d, root).text
	}
	return d.pick("comment", "", "", " /* a comment */ ") + g.record(d, root).text + d.flaw("end", "", "}", "x")
}

// avroType is the text of a type, with that of a valid default.
type avroType struct{ text, value string }

type avroPlace struct {
	name      string // for a type that is defined here
	namespace string
	depth     int
	enclosing string // the full name of the record around it
}

func (p avroPlace) below(suffix string) avroPlace {
	p.name += suffix
	p.depth++
	return p
}

type avroGenerator struct {
	defined []avroType // ways to use a named type again
}

// flaw returns good, or now and then something that is probably invalid.
func (d dice) flaw(name, good string, bad ...string) string {
	if d.oneIn("flawed "+name, 500) {
		return d.pick("flaw of "+name, bad...)
	}
	return good
}

func (d dice) text() string {
	return quote(d.pick("text", "", "plain", "größe 日本語 😀", `\u00e9\ud83d\ude00\u2028\u007f`,
		`\"\\\/\b\f\n\r\t\u0000\u001f`, "<a href='x'>&</a> // not /* a comment"))
}

// float avoids most numbers above 1e16, some of which Java before 19 prints with needless digits.
func (d dice) float() string {
	random := fmt.Sprintf("%d.%de%d", d.roll("whole", 200)-100, d.roll("fraction", 1e6), d.roll("power", 33)-20)
	return d.pick("float", random, random, random, random, "0", "-0", "-0.0", "1.50", "1e2", "1E+7", "9999999.0",
		"0.001", "0.00099", "3.4028235e38", "1.7976931348623157e308", "5e-324", "0.1234567890123456789", "7")
}

func (d dice) property(key string) string {
	if !d.oneIn("has "+key, 6) {
		return ""
	}
	d = d.at(key)
	nested := d.object(member("z", d.float()), member("a", array(d.text(), "null")), d.maybe(2, "z", "{}"))
	return member(key, d.pick("value", d.text(), d.float(), nested, "null", "true", "[]", "9007199254740993"))
}

// annotated returns an object with documentation and properties.
func (d dice) annotated(members ...string) string {
	members[0] = d.flaw("first member", members[0], "")
	return d.object(append(members, d.maybe(4, "doc", d.text(), d.text(), "null"),
		d.property("x-owner"), d.property("connect.name"), d.property("ä"))...)
}

func (g *avroGenerator) anyType(d dice, p avroPlace) avroType {
	shapes := []string{"number", "text", "other", "enum", "fixed", "reuse", "record", "array", "map"}
	if p.depth >= 3 {
		shapes = shapes[:6]
	}
	shape := d.pick("shape", shapes...)
	first := g.ofShape(shape, d, p)
	if !d.oneIn("union", 3) {
		return first
	}
	branches, values := []string{first.text}, []string{first.value}
	for _, other := range shapes {
		if other != shape && other != "reuse" && d.oneIn("branch "+other, 7) {
			branch := g.ofShape(other, d, p)
			branches, values = append(branches, branch.text), append(values, branch.value)
		}
	}
	if !d.oneIn("not optional", 4) {
		null := d.flaw("null", `"null"`, `["null"]`, `"null", "null"`, "null")
		branches, values = append([]string{null}, branches...), append(values, "null")
		if p.enclosing != "" && d.oneIn("recursive", 3) {
			return avroType{array(append(branches, quote(p.enclosing))...), "null"}
		}
	}
	return avroType{array(branches...), d.pick("default branch", values...)}
}

func (g *avroGenerator) ofShape(shape string, d dice, p avroPlace) avroType {
	d, p = d.at(shape), p.below(shape[:1])
	switch shape {
	case "number":
		return avroPrimitive(d, d.pick("type", "int", "long", "float", "double"))
	case "text":
		return avroPrimitive(d, d.pick("type", "string", "bytes"))
	case "record":
		return g.record(d, p)
	case "enum":
		symbols := append(d.some(`"B"`, `"C"`, `"É"`), d.flaw("symbol", `"A"`, `"A", "A"`, `"1"`, "1"))
		return g.define(d, p, `"A"`, member("symbols", array(symbols...)), `"type": "enum"`,
			d.maybe(3, "default", d.flaw("default", `"A"`, `"Z"`, "1")))
	case "fixed":
		size := 4 * d.roll("size", 5)
		return g.define(d, p, quote(strings.Repeat(`\u0000`, size)), `"type": "fixed"`,
			member("size", d.flaw("size", fmt.Sprint(size), "-1", "4.0", `"4"`, "2147483647")),
			d.maybe(2, "logicalType", `"uuid"`, `"duration"`, `"decimal", "precision": 9, "scale": 3`))
	case "array":
		item := g.anyType(d, p)
		stray := d.maybe(9, "name", `"ignored"`)
		return avroType{d.annotated(member("items", item.text), `"type": "array"`, stray), array(item.value)}
	case "map":
		item := g.anyType(d, p)
		value := d.object(member("k", item.value))
		return avroType{d.annotated(member("values", item.text), `"type": "map"`, d.property("default")), value}
	case "reuse":
		if len(g.defined) > 0 {
			return g.defined[d.roll("which", len(g.defined))]
		}
		return g.define(d, p.below("e"), "{}", `"type": "record"`, `"fields": []`)
	}
	return avroPrimitive(d, "boolean")
}

func avroPrimitive(d dice, name string) avroType {
	value, logical := d.float(), `"unknown"`
	switch name {
	case "boolean":
		value = "true"
	case "int":
		value = d.pick("value", "0", "-0", "-2147483648")
		logical = d.pick("logical", `"date"`, `"time-millis"`, `"timestamp-millis"`)
	case "long":
		value = d.pick("value", "1", "9223372036854775807")
		logical = d.pick("logical", `"time-micros"`, `"timestamp-millis"`, `"local-timestamp-nanos"`)
	case "string":
		value, logical = d.text(), `"uuid"`
	case "bytes":
		value = `"\u00ff\u0001"`
		logical = `"decimal", "precision": 30, "scale": ` + d.pick("scale", "0", "2", "2", "30", "31")
	}
	text := d.flaw("type", quote(name), `"Missing"`, `"record"`, "5", `{"type": ["int"]}`, `""`)
	if d.oneIn("object", 2) {
		text = d.annotated(member("type", text), d.maybe(2, "logicalType", logical))
	}
	return avroType{text, value}
}

// avroName returns the namespace and the full name of a type, and the members that declare them.
func avroName(d dice, p avroPlace) (namespace, full, members string) {
	short := d.flaw("name", p.name+d.pick("suffix", "", "", "", "", "_ö"), "a-b", "9", "", "int", "map", "𝒜")
	namespace = d.flaw("namespace", d.pick("namespace", "com.a", "com.a", "b", ""), "a..b", "a-b")
	style := d.pick("style", "inherited", "inherited", "dotted", "separate")
	switch style {
	case "inherited":
		namespace, members = p.namespace, member("name", quote(short))
	case "dotted":
		members = member("name", quote(namespace+"."+short)) + `, "namespace": "ignored"`
	default:
		members = member("name", quote(short)) + ", " + member("namespace", quote(namespace))
	}
	return namespace, strings.TrimPrefix(namespace+"."+short, "."), members
}

func (g *avroGenerator) define(d dice, p avroPlace, value string, members ...string) avroType {
	_, full, name := avroName(d, p)
	aliases := array(d.some(quote(p.name), quote(p.name+"_ö"), quote("com.a."+p.name), quote("."+p.name))...)
	aliases = d.flaw("aliases", aliases, `"a"`, "[1]", `["a-b"]`)
	text := d.annotated(append(members, name, d.maybe(3, "aliases", aliases))...)
	again := d.pick("again", quote(full), quote(full), d.object(member("type", quote(full))), text)
	g.defined = append(g.defined, avroType{again, value})
	return avroType{text, value}
}

func (g *avroGenerator) record(d dice, p avroPlace) avroType {
	inner := p
	inner.namespace, inner.enclosing, _ = avroName(d, p)
	var fields, values []string
	for _, slot := range d.some("a", "b", "c", "d") {
		f := d.at(slot)
		inner.name = p.name + slot
		name, other := slot, slot+"_ß"
		if f.oneIn("renamed", 5) {
			name, other = other, name
		}
		t := g.anyType(f, inner)
		value := f.flaw("default", t.value, "null", "1.5", "2147483648", `"x"`, "[1]", "01")
		if t.text == `"double"` || t.text == `"float"` {
			value = f.pick("quoted", value, value, `"NaN"`, `"-Infinity"`, `" 1.5f"`, "1e999")
		}
		fields = append(fields, f.annotated(
			member("type", t.text),
			member("name", f.flaw("name", quote(name), `"a"`, `"a b"`, "1")),
			f.maybe(2, "default", value),
			f.maybe(3, "aliases", array(f.some(quote(other), f.flaw("alias", `"old name"`, `"a"`))...)),
			f.maybe(8, "order", `"ascending"`, `"DESCENDING"`, f.flaw("order", `"ignore"`, `"up"`, "1")),
		))
		values = append(values, member(name, t.value))
	}
	keyword := d.pick("keyword", `"record"`, `"record"`, `"record"`, `"error"`)
	return g.define(d, p, d.object(values...), member("fields", array(fields...)), member("type", keyword))
}
