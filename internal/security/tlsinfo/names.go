package tlsinfo

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"
)

// CanonicalName returns the same bytes for distinguished names that RFC 5280, section 7.1, takes as equal.
// An authority that was renewed with another tool often has its name in another string type.
func CanonicalName(raw []byte) []byte {
	var rdns []attributeSET
	if _, err := asn1.Unmarshal(raw, &rdns); err != nil {
		return raw
	}
	for _, rdn := range rdns {
		for i := range rdn {
			if v := &rdn[i].Value; v.Tag == asn1.TagPrintableString || v.Tag == asn1.TagUTF8String {
				text := strings.Join(strings.Fields(strings.ToLower(string(v.Bytes))), " ")
				*v = asn1.RawValue{Tag: asn1.TagUTF8String, Bytes: []byte(text)}
			}
		}
	}
	canonical, err := asn1.Marshal(rdns)
	if err != nil {
		return raw
	}
	return canonical
}

// rfc2253Keywords are the only attribute types that Java prints by name.
var rfc2253Keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O",
	"2.5.4.11": "OU", "0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is a relative distinguished name. The suffix makes encoding/asn1 expect a set.
type attributeSET []attribute

// SubjectName returns the subject exactly as Java's X500Principal.getName does. ACLs hold this text, so Go's
// own form, which reorders attributes, would not match them.
func SubjectName(cert *x509.Certificate) string {
	var rdns []attributeSET
	if _, err := asn1.Unmarshal(cert.RawSubject, &rdns); err != nil {
		return "#" + hex.EncodeToString(cert.RawSubject)
	}
	parts := make([]string, 0, len(rdns))
	for _, rdn := range slices.Backward(rdns) {
		values := make([]string, len(rdn))
		for i := range rdn {
			values[i] = rdn[i].String()
		}
		parts = append(parts, strings.Join(values, "+"))
	}
	return strings.Join(parts, ",")
}

func (a *attribute) String() string {
	keyword, named := rfc2253Keywords[a.Type.String()]
	if !named {
		keyword = a.Type.String()
	}
	var value string
	if _, err := asn1.Unmarshal(a.Value.FullBytes, &value); err != nil || !named {
		return keyword + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	var b strings.Builder
	start, end := len(value)-len(strings.TrimLeft(value, " \r")), len(strings.TrimRight(value, " \r"))
	for i, r := range value {
		switch {
		case r == 0:
			b.WriteString(`\00`)
			continue
		case i < start || i >= end || strings.ContainsRune(`,=+<>#;"\`, r):
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return keyword + "=" + b.String()
}
