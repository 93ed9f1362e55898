//go:build processes

package security

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/test/suite"
)

// storeCase is one way to configure the side under test. Apache's SslFactory and Kalda each take that side
// against the same Java peer, as a server and as a client. The peer must see the same of both: a refusal, or
// the protocol and the chain.
type storeCase struct {
	name     string
	make     []string // the commands that write the file "store"
	settings string   // replace those of the default side
	peer     string   // the same for the peer
	refused  string   // the roles in which Apache refuses: "server", "client" or both
	// Where Kalda differs on purpose: its error, if it is stricter; or that it accepts what Java refuses.
	stricter string
	lenient  bool
}

const (
	defaultSide = "ssl.keystore.type=PEM ssl.keystore.location=ec.pem ssl.truststore.type=PEM " +
		"ssl.truststore.location=root.crt ssl.client.auth=required "
	bothRoles = "server client"
	export    = "openssl pkcs12 -export -passout pass:$PASSWORD -out store "
	legacy    = " -Dkeystore.pkcs12.keyProtectionAlgorithm=PBEWithSHA1AndDESede " +
		"-Dkeystore.pkcs12.certProtectionAlgorithm=PBEWithSHA1AndRC2_40 -Dkeystore.pkcs12.macAlgorithm=HmacPBESHA1"
)

func keyStore(kind string) string {
	return "ssl.keystore.location=store ssl.keystore.type=" + kind + " ssl.keystore.password=" + storePassword + " "
}

func trustStore(kind string) string {
	return strings.ReplaceAll(keyStore(kind), "keystore", "truststore")
}
func keysOf(name string) string   { return "ssl.keystore.location=" + name + ".pem " }
func trusting(name string) string { return "ssl.truststore.location=" + name + ".crt " }

// addKey has keytool import a key with the certificates of a file. kind may be followed by more flags.
func addKey(kind, alias, name, certificates string) []string {
	return []string{
		fmt.Sprintf("openssl pkcs12 -export -passout pass:$PASSWORD -iter 16 -out import.p12 -name %s -inkey %s.key -in %s",
			alias, name, certificates),
		"keytool -importkeystore -srckeystore import.p12 -srcstorepass $PASSWORD -deststoretype " + kind,
	}
}

func addTrusted(kind string, names ...string) (commands []string) {
	for _, name := range names {
		commands = append(commands, "keytool -importcert -alias "+name+" -file "+name+".crt -storetype "+kind)
	}
	return commands
}

func (f *storeFixture) issueAll() {
	type c = x509.Certificate
	authority := func(c *c) { c.IsCA, c.BasicConstraintsValid, c.MaxPathLen, c.DNSNames = true, true, -1, nil }
	expired := func(c *c) { c.NotAfter = time.Now().Add(-time.Hour) }
	usage := func(u x509.ExtKeyUsage) func(*c) { return func(c *c) { c.ExtKeyUsage = []x509.ExtKeyUsage{u} } }
	hosts := func(names ...string) func(*c) { return func(c *c) { c.DNSNames = names } }
	rsaKey, _ := rsa.GenerateKey(rand.Reader, 2048)
	p384, _ := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	_, edKey, _ := ed25519.GenerateKey(rand.Reader)
	f.issue("root", "", nil, authority)
	f.issue("other", "", nil, authority)
	f.issue("middle", "root", nil, authority)
	f.issue("ec", "middle", nil)
	f.issue("p384", "middle", p384)
	f.issue("rsa", "middle", rsaKey)
	f.issue("ed25519", "middle", edKey)
	f.issue("second", "middle", nil)
	f.issue("renewed", "middle", f.issued["ec"].key)
	f.issue("direct", "root", nil)
	f.issue("stranger", "other", nil)
	f.issue("sha1", "middle", nil, func(c *c) { c.SignatureAlgorithm = x509.ECDSAWithSHA1 })
	f.issue("expired", "middle", nil, expired)
	f.issue("self", "", nil)
	f.issue("self-expired", "", nil, expired)
	f.issue("by-leaf", "self", nil)
	f.issue("root-expired", "", f.issued["root"].key, authority, expired, func(c *c) { c.Subject.CommonName = "root" })
	f.issue("root-short", "", f.issued["root"].key, authority,
		func(c *c) { c.Subject.CommonName, c.MaxPathLen, c.MaxPathLenZero = "root", 0, true })
	f.issue("root-utf8", "", f.issued["root"].key, authority, func(c *c) {
		name := asn1.RawValue{Tag: asn1.TagUTF8String, Bytes: []byte("ROOT")}
		c.RawSubject, _ = asn1.Marshal(pkix.RDNSequence{{{Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: name}}})
	})
	f.issue("middle-expired", "root", nil, authority, expired)
	f.issue("by-expired", "middle-expired", nil)
	f.issue("middle-mail", "root", nil, authority, usage(x509.ExtKeyUsageEmailProtection))
	f.issue("by-mail", "middle-mail", nil)
	f.issue("server-only", "middle", nil, usage(x509.ExtKeyUsageServerAuth))
	f.issue("no-signing", "middle", rsaKey, func(c *c) { c.KeyUsage = x509.KeyUsageKeyEncipherment })
	f.issue("netscape-server", "middle", nil, func(c *c) {
		c.ExtraExtensions = []pkix.Extension{{Id: asn1.ObjectIdentifier{2, 16, 840, 1, 113730, 1, 1}, Value: []byte{3, 2, 6, 0x40}}}
	})
	f.issue("partial-wildcard", "middle", nil, hosts("kafka-*.kalda.test"))
	f.issue("two-wildcards", "middle", nil, hosts("*.*.test"))
	f.issue("short-wildcard", "middle", nil, hosts("*.test", "*", "kafka-1.kalda.*"))
	f.issue("common-name", "middle", nil, hosts(), func(c *c) { c.Subject.CommonName = storeHost })
	const request = "openssl req -x509 -nodes -addext subjectAltName=DNS:" + storeHost + " "
	f.run(f.t, []string{
		request + "-key other.key -subj /CN=negative -set_serial -5 -out negative.crt",
		request + "-key ec.key -subj /CN=negative -set_serial -6 -CA root.crt -CAkey root.key | cat ec.key - >negative.pem",
		request + "-newkey ec -pkeyopt ec_paramgen_curve:brainpoolP256r1 -keyout brainpool.key -subj /CN=b -out brainpool.crt",
		"cat ec.chain root.crt >ec.full; cat direct.crt root.crt >direct.full; cat root.crt other.crt middle.crt >shuffled",
	})
}

func opensslCases() (cases []storeCase) {
	for _, flags := range []string{
		"", "-legacy", "-legacy -descert", "-keypbe PBE-SHA1-3DES -certpbe PBE-SHA1-RC2-128 -legacy",
		"-keypbe aes-128-cbc -certpbe aes-128-cbc", "-certpbe NONE", "-nomac", "-nomac -certpbe aes-256-cbc",
		"-macalg sha1", "-macalg sha224", "-macalg sha384", "-macalg sha512", "-noiter -nomaciter",
		"-name Alias -CSP provider -LMK -keyex", "-certfile root.crt",
	} {
		keys := []string{"ec"}
		if flags == "" || flags == "-legacy" {
			keys = append(keys, "rsa", "p384", "ed25519")
		}
		for _, key := range keys {
			cases = append(cases, storeCase{
				name: "openssl " + key + " " + flags, make: []string{export + "-in " + key + ".pem " + flags}, settings: keyStore("PKCS12"),
			})
		}
	}
	encrypted := func(flags string) []string {
		return []string{"openssl pkcs8 -topk8 -in rsa.key -passout pass:$PASSWORD " + flags + " | cat - rsa.chain >store"}
	}
	const pemStore = "ssl.keystore.location=store "
	const locked = pemStore + "ssl.key.password=" + storePassword
	return append(cases, []storeCase{
		{name: "chain out of order", make: []string{export + "-inkey ec.key -in ec.crt -certfile shuffled"}, settings: keyStore("PKCS12")},
		{name: "PKCS12 declared as JKS", make: []string{export + "-in ec.pem"}, settings: keyStore("JKS")},
		{name: "wrong password", make: []string{export + "-in ec.pem"}, settings: keyStore("PKCS12") + "ssl.keystore.password=wrong", refused: bothRoles},
		{name: "key in the clear", make: []string{export + "-in ec.pem -keypbe NONE"}, settings: keyStore("PKCS12"), refused: bothRoles, lenient: true},
		{name: "SHA-1 chain", make: []string{export + "-in sha1.pem"}, settings: keyStore("PKCS12")},
		{name: "unmarked certificates", make: []string{export + "-nokeys -in root.crt"}, settings: trustStore("PKCS12"), refused: bothRoles},
		{name: "issuers of a key", make: []string{export + "-in direct.pem -certfile root.crt"}, settings: trustStore("PKCS12"), refused: bothRoles},
		{name: "PEM with the key last", make: []string{"cat ec.full ec.key >store"}, settings: pemStore},
		{name: "PEM out of order", make: []string{"cat middle.crt ec.key ec.crt >store"}, settings: pemStore, refused: bothRoles, lenient: true},
		{name: "PEM 3DES", make: encrypted("-v1 PBE-SHA1-3DES"), settings: locked},
		{name: "PEM DES", make: encrypted("-v1 PBE-MD5-DES -provider legacy -provider default"), settings: locked, stricter: "convert the key"},
		{name: "PEM with trust settings", make: []string{"openssl x509 -in root.crt -addtrust clientAuth -out store"}, settings: "ssl.truststore.location=store"},
	}...)
}

func keytoolCases(name, kind, flags string) (cases []storeCase) {
	add := func(what, settings string, commands ...[]string) *storeCase {
		cases = append(cases, storeCase{name: name + " " + what, make: slices.Concat(commands...), settings: settings})
		return &cases[len(cases)-1]
	}
	key := func(alias, name, certificates string) []string { return addKey(kind+flags, alias, name, certificates) }
	trusted := func(names ...string) []string { return addTrusted(kind+flags, names...) }
	generate := func(algorithm string) []string {
		return []string{"keytool -genkeypair -keypass $PASSWORD -dname CN=" + storeHost + " -storetype " + kind + flags + " -keyalg " + algorithm}
	}
	keys, trust := keyStore(kind), trustStore(kind)
	for _, algorithm := range []string{"rsa", "ec", "ed25519"} {
		add(algorithm, keys, key("node", algorithm, algorithm+".chain"))
	}
	for _, algorithm := range []string{"RSA", "EC", "Ed25519", "RSASSA-PSS", "Ed448"} {
		c := add("generated "+algorithm, keys+trust, generate(algorithm))
		if c.peer = c.settings; algorithm == "RSASSA-PSS" || algorithm == "Ed448" {
			c.stricter = "not an RSA, Ed25519 or NIST EC key"
		}
	}
	for _, aliases := range [][2]string{{"broker", "renewed"}, {"renewed", "broker"}, {"kafka-2025", "kafka-2026"}, {"a", "q"}, {"q", "a"}} {
		add(fmt.Sprint("aliases ", aliases), keys, key(aliases[0], "ec", "ec.chain"), key(aliases[1], "second", "second.chain"), trusted("root"))
	}
	add("RSA and EC", keys, key("a", "rsa", "rsa.chain"), key("b", "ec", "ec.chain"))
	add("DSA and EC", keys, generate("DSA"), key("z", "ec", "ec.chain"))
	add("trusts two", trust, trusted("other", "root"))
	add("trusts another", trust, trusted("other")).refused = bothRoles
	add("trusts a negative serial", trust, trusted("negative", "root"))
	add("one store for both", keys+trust, trusted("root"), key("node", "ec", "ec.full"))
	add("one store, authority added last", keys+trust, key("node", "direct", "direct.crt"), trusted("root"))
	unrelated := add("one store, issuer not trusted", keys+trust, key("node", "ec", "ec.full"), trusted("other"))
	unrelated.peer, unrelated.refused = keysOf("second"), bothRoles
	add("trusts its own keys", trust, key("a", "second", "second.chain"), key("b", "self", "self.crt")).peer = keysOf("self")
	odd := add("trusts a Brainpool key", trust, trusted("brainpool", "root"))
	if flags == legacy {
		odd.stricter = "convert the store"
	}
	renewed := add("one key with two certificates", keys, key("b", "ec", "ec.chain"), key("a", "renewed", "renewed.chain"))
	if flags == legacy {
		// A legacy store does not reveal its certificates' aliases: see certs.decryptLegacyCertificates.
		cases = slices.DeleteFunc(cases, func(c storeCase) bool { return c.name == renewed.name })
	}
	return cases
}

func specialKeytoolCases() (cases []storeCase) {
	for _, flags := range []string{
		"macAlgorithm=HmacPBESHA384", "macAlgorithm=HmacPBESHA512/256", "macAlgorithm=NONE", "certProtectionAlgorithm=NONE",
		"keyProtectionAlgorithm=PBEWithHmacSHA384AndAES_128", "certProtectionAlgorithm=PBEWithHmacSHA224AndAES_256",
	} {
		kind := "PKCS12 -Dkeystore.pkcs12." + flags
		cases = append(cases, storeCase{
			name: "keytool " + flags, settings: keyStore("PKCS12") + trustStore("PKCS12"),
			make: append(addKey(kind, "node", "ec", "ec.chain"), addTrusted(kind, "root")...),
		})
	}
	const noPassword, ownPassword = "ssl.truststore.location=store ssl.truststore.type=", "ssl.key.password=another"
	secretKey := "keytool -genseckey -keyalg AES -keysize 128 -storetype PKCS12"
	return append(cases, []storeCase{
		{name: "a secret key too", make: append(addKey("PKCS12", "node", "ec", "ec.chain"), secretKey), settings: keyStore("PKCS12")},
		{name: "JKS key password", make: addKey("JKS -srcalias k -destkeypass another", "k", "ec", "ec.chain"), settings: keyStore("JKS") + ownPassword},
		{name: "JKS without password", make: addTrusted("JKS", "root"), settings: noPassword + "JKS"},
		{name: "PKCS12 without password", make: addTrusted("PKCS12", "root"), settings: noPassword + "PKCS12", refused: bothRoles},
		{name: "clear PKCS12 without password", make: addTrusted("PKCS12 -Dkeystore.pkcs12.certProtectionAlgorithm=NONE", "root"), settings: noPassword + "PKCS12"},
		{name: "JCEKS", make: addTrusted("JCEKS", "root"), settings: trustStore("JCEKS"), stricter: "JCEKS is not supported"},
	}...)
}

func chainCases() []storeCase {
	const suites = "ssl.cipher.suites="
	return []storeCase{
		{name: "expired anchor", settings: trusting("root-expired")},
		{name: "anchor with a path length", settings: trusting("root-short")},
		{name: "anchor renamed in case and type", settings: trusting("root-utf8")},
		{name: "intermediate as anchor", settings: trusting("middle")},
		{name: "pinned", settings: trusting("self"), peer: keysOf("self")},
		{name: "pinned and expired", settings: trusting("self-expired"), peer: keysOf("self-expired")},
		{name: "signed by a pinned peer", settings: trusting("self"), peer: keysOf("by-leaf"), refused: bothRoles},
		{name: "stranger", peer: keysOf("stranger"), refused: bothRoles},
		{name: "expired", peer: keysOf("expired"), refused: bothRoles},
		{name: "expired intermediate", peer: keysOf("by-expired"), refused: bothRoles},
		{name: "intermediate for another usage", peer: keysOf("by-mail")},
		{name: "only for servers", peer: keysOf("server-only"), refused: "server"},
		{name: "only for servers, by Netscape", peer: keysOf("netscape-server"), refused: "server"},
		{name: "not for signing", peer: keysOf("no-signing"), refused: bothRoles},
		{name: "negative serial", peer: keysOf("negative")},
		{name: "SHA-1", peer: keysOf("sha1"), stricter: "insecure algorithm"},
		{name: "partial wildcard", peer: keysOf("partial-wildcard")},
		// Kalda follows Java 17. Java 25 allows a wildcard only in the first label.
		{name: "two wildcards", peer: keysOf("two-wildcards"), refused: "client", lenient: true},
		{name: "short wildcards", peer: keysOf("short-wildcard"), refused: "client"},
		{name: "common name", peer: keysOf("common-name")},
		{name: "only AES-256", settings: suites + "TLS_AES_256_GCM_SHA384"},
		{name: "only ChaCha20", settings: suites + "TLS_CHACHA20_POLY1305_SHA256", peer: suites + "TLS_CHACHA20_POLY1305_SHA256"},
		{name: "peer prefers ChaCha20", settings: suites + "TLS_AES_128_GCM_SHA256", peer: suites + "TLS_AES_128_GCM_SHA256,TLS_CHACHA20_POLY1305_SHA256"},
		{name: "no common suite", settings: suites + "TLS_AES_256_GCM_SHA384", peer: suites + "TLS_AES_128_GCM_SHA256", refused: bothRoles},
		{name: "TLS 1.2", settings: "ssl.enabled.protocols=TLSv1.2"},
	}
}

// TestStores compares Kalda with Apache's SslFactory on stores from keytool and openssl. With -short it takes
// every seventh case.
func TestStores(t *testing.T) {
	f := newStoreFixture(t)
	f.issueAll()
	for i, c := range slices.Concat(opensslCases(), keytoolCases("PKCS12", "PKCS12", ""), keytoolCases("JKS", "JKS", ""),
		keytoolCases("old PKCS12", "PKCS12", legacy), specialKeytoolCases(), chainCases()) {
		if testing.Short() && i%7 != 0 {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			suite.Must(t, os.RemoveAll("store"))
			f.run(t, c.make)
			c.compare(t, f, "server", "client")
			c.compare(t, f, "client", "server")
		})
	}
}

func (c *storeCase) compare(t *testing.T, f *storeFixture, role, peerRole string) {
	settings, peer := defaultSide+c.settings, defaultSide+c.peer
	apache := f.ask(peerRole, settings, peer)
	kalda, err := f.withKalda(t, peerRole, settings, peer)
	apacheRefuses, kaldaRefuses := strings.HasPrefix(apache, "refused"), strings.HasPrefix(kalda, "refused")
	var ok bool
	switch {
	case apacheRefuses != strings.Contains(c.refused, role):
	case c.stricter != "":
		ok = kaldaRefuses && strings.Contains(fmt.Sprint(err), c.stricter)
	case apacheRefuses:
		ok = kaldaRefuses != c.lenient
	default:
		ok = kalda == apache
	}
	if !ok {
		t.Errorf("as a %s (Apache should refuse as: %s)\nApache: %s\nKalda:  %s (%v)", role, cmp.Or(c.refused, "neither"), apache, kalda, err)
	}
}
