package printable

import "testing"

func TestNameAndLine(t *testing.T) {
	for _, test := range []struct{ text, name, line string }{
		{"orders.v1-a_b", "orders.v1-a_b", "orders.v1-a_b"},
		{"User:CN=zoë,O=x", "User:CN=zoë,O=x", "User:CN=zoë,O=x"},
		{"", `""`, ""},
		{`a, "b"`, `"a, \"b\""`, `a, "b"`},
		{"a\r\n\x1b[2J", `"a\r\n\x1b[2J"`, `a\r\n\x1b[2J`},
		{"\u009b\u202e\xff", `"\u009b\u202e\xff"`, `\u009b\u202e\xff`},
	} {
		name, line := Names([]string{test.text})[0], Line(test.text)
		if name != test.name || line != test.line || Line(name) != name || Line(line) != line {
			t.Errorf("%q: the name is %s, and the line %s", test.text, name, line)
		}
	}
}
