package jsonmatch

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestTextIsFoundHoweverItIsEscaped(t *testing.T) {
	for data, wanted := range map[string]string{
		`"M\u00fcller"`: "Müller", `"M\u00FCller"`: "Müller", `"\ud83d\ude00"`: "😀", `"a\/b"`: "a/b",
		`"\u003cb\u003e"`: "<b>", `"say \"hi\""`: `say "hi"`, `"C:\\new"`: `C:\new`, `"\u00e4"`: `\u00e4`,
		`"{\"n\":\"M\\u00fcller\"}"`: `"n":"Müller"`, "\x00\xff\\x \\u00e9\\": `\x é\`,
	} {
		if !NewText(wanted).In([]byte(data)) || NewText(wanted+"?").In([]byte(data)) {
			t.Errorf("%s in %s", wanted, data)
		}
	}
}

const order = ` { "id": 9007199254740993, "long": "9223372036854775807", "price": 0.10, "zero": -0.0, "zip": "007",
	"trap": "\\\"id\":1,}\\", "customer": {"n\u0061me": "M\u00fcller", "vip": true, "fax": null}, "a.b": -2,
	"items": [{"sku": "A", "n": 1}, {"sku": "B", "tags": [["x"], ["y"]]}], "none": [], "day": "2025-03-01",
	"at": "2030-01-01T00:00:00.25Z" }`

func TestField(t *testing.T) {
	withoutEscapes := strings.NewReplacer(`\\`, "", `\"`, "", `\u0061`, "a", `\u00fc`, "ü").Replace(order)
	for want, conditions := range map[bool][]string{
		true: {
			"id=9007199254740993", "id > 9007199254740992", "id==9.007199254740993e15", "long=9223372036854775807",
			"price=0.1", "price<=1e-1", "price>0.09", "zero=0", "zip=007", "customer.name=Müller", "customer.name~üll",
			`$.customer.name="Müller"`, "customer.vip=true", "customer.fax=null", "customer!=null", `"a.b"<-1`,
			"items.sku=B", "items[1].sku=B", "items[*].n>=1", "items.tags=y", "items.tags[1][0]=y", "none", "day>2025-02-28",
			"at>=2030-01-01T00:00:00Z", "at=2030-01-01T02:00:00.250+02:00", "at>2030-01-01", "zip='007'",
		},
		false: {
			"id=9007199254740992", "id=1", `id="9007199254740993"`, "long=9223372036854775806", "zip=7", "name=Müller",
			"customer.name=Mül", "customer.name>1", "customer.fax>a", `customer.vip="true"`, "customer.fax!=null",
			"a.b=-2", "items[0].sku=B", "items[2]", "customer[0]", "none=1", "missing", "missing!=1", "price!=0.1",
			"at<2030-01-01T01:00:00+02:00", `at="2030-01-01T00:00:00.250Z"`,
		},
	} {
		for _, condition := range conditions {
			f, err := ParseField(condition)
			if err != nil || f.In([]byte(order)) != want || f.In([]byte(order[:len(order)-1])) {
				t.Fatalf("%s: want %t; %v", condition, want, err)
			}
			if f.In([]byte(withoutEscapes)) != want {
				t.Errorf("%s: want %t without escapes", condition, want)
			}
		}
	}
	for _, malformed := range []string{"a..b", "a.", "a[", "a[-1]", `"a`, `a="b`, "a!b", strings.Repeat(".a", 33)} {
		if _, err := ParseField(malformed); err == nil {
			t.Errorf("%s is accepted", malformed)
		}
	}
}

func TestField_Member(t *testing.T) {
	for condition, want := range map[string]string{
		"id": "id", "$.customer.name=x": "customer", `"a.b".c<1`: "a.b", "items[0].sku": "items", "[0].sku": "", "~x": "",
	} {
		f, err := ParseField(condition)
		if err != nil {
			t.Fatal(err)
		}
		if got, ok := f.Member(); got != want || ok != (want != "") {
			t.Errorf("Member() of %s = %q, %t; want %q", condition, got, ok, want)
		}
	}
}

func FuzzField(f *testing.F) {
	f.Add("items[1].tags>=1.5e3", order)
	f.Add(`"\"`, `[[{"\ud83d":"`)
	f.Fuzz(func(t *testing.T, condition, text string) {
		if field, err := ParseField(condition); err == nil {
			field.In([]byte(text))
		}
		name, _ := json.Marshal(condition)
		value, _ := json.Marshal(text)
		data, _ := json.Marshal(map[string][]string{condition: {condition, text}})
		field, err := ParseField(string(name) + "[1]=" + string(value))
		if err != nil || !field.In(data) || utf8.ValidString(text) && !NewText(text).In(data) {
			t.Errorf("%s is not found in %s: %v", value, data, err)
		}
	})
}
