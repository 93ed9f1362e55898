package certs

import (
	"bytes"
	"cmp"
	"crypto/sha1"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/pavlo-v-chernykh/keystore-go/v4"

	"github.com/kalda/kalda/internal/format/javahash"
)

// jksDigestPrefix is what the format's digest covers between the password and the content.
const jksDigestPrefix = "Mighty Aphrodite"

type jksFile struct{ store keystore.KeyStore }

func parseJKS(data []byte, password string) (storeFile, error) {
	content, ok := jksContent(data)
	if !ok {
		return nil, errors.New("the JKS file is truncated or damaged")
	}
	// Without a password Java skips the integrity check. The library cannot, so it gets a digest that matches.
	if password == "" {
		digest := sha1.Sum(slices.Concat([]byte(jksDigestPrefix), content))
		data = slices.Concat(content, digest[:])
	}
	store := keystore.New(keystore.WithOrderedAliases(), keystore.WithCaseExactAliases())
	if err := store.Load(bytes.NewReader(data), jksPassword(password)); err != nil {
		return nil, explainJKSPassword(ErrStorePassword, password)
	}
	return jksFile{store}, nil
}

// jksPassword encodes a password as Latin-1, because the library widens each byte to one Java character.
func jksPassword(password string) (b []byte) {
	for _, r := range password {
		b = append(b, byte(r))
	}
	return b
}

func explainJKSPassword(err error, password string) error {
	if strings.ContainsFunc(password, func(r rune) bool { return r > unicode.MaxLatin1 }) {
		return fmt.Errorf("%w, or the password is not accepted because it has a character outside Latin-1; change it with keytool", err)
	}
	return err
}

// jksContent returns the part of a file before its digest, and whether every length in the file lies within
// it. The library allocates whatever a length says, so reloading a damaged file could otherwise exhaust a
// running server's memory.
func jksContent(file []byte) ([]byte, bool) {
	data, ok := file, true
	next := func(n uint64) (field []byte) {
		if ok = ok && n <= uint64(len(data)); ok {
			field, data = data[:n], data[n:]
		}
		return field
	}
	number := func(size uint64) (n uint64) {
		for _, b := range next(size) {
			n = n<<8 | uint64(b)
		}
		return n
	}
	const privateKeyTag, timestampSize = 1, 8
	_, version := number(4), number(4)
	for entries := number(4); ok && entries > 0; entries-- {
		tag, certs := number(4), uint64(1)
		next(number(2) + timestampSize) // the alias
		if tag == privateKeyTag {
			next(number(4))
			certs = number(4)
		}
		for ; ok && certs > 0; certs-- {
			if version > 1 {
				next(number(2)) // the certificate's type
			}
			next(number(4))
		}
	}
	return file[:len(file)-len(data)], ok && len(data) >= sha1.Size
}

func (f jksFile) keyEntries(keyPassword string) (entries []keyEntry, err error) {
	// Java lists the aliases of a small store from the last of a Hashtable's 11 buckets to the first.
	bucket := func(alias string) uint32 { return javahash.String(alias) & math.MaxInt32 % 11 }
	aliases := f.store.Aliases()
	slices.SortStableFunc(aliases, func(a, b string) int { return cmp.Compare(bucket(b), bucket(a)) })
	for _, alias := range aliases {
		if f.store.IsPrivateKeyEntry(alias) {
			pair, err := f.keyPair(alias, keyPassword)
			entries = append(entries, keyEntry{alias, pair, err})
		}
	}
	return entries, nil
}

// keyPair returns the chain as it is stored, provided that it starts with the key's certificate.
func (f jksFile) keyPair(alias, keyPassword string) (pair tls.Certificate, err error) {
	entry, err := f.store.GetPrivateKeyEntry(alias, jksPassword(keyPassword))
	if err != nil {
		return pair, explainJKSPassword(ErrKeyPassword, keyPassword)
	}
	key, err := parsePrivateKey(entry.PrivateKey)
	if err != nil {
		return pair, err
	}
	var stored [][]byte
	for _, c := range entry.CertificateChain {
		stored = append(stored, c.Content)
	}
	certs, parseErr := parseCertificates(stored)
	if pair, err = buildChain(key, certs); err != nil {
		return pair, cmp.Or(parseErr, err)
	}
	if bytes.Equal(pair.Leaf.Raw, stored[0]) {
		pair.Certificate = stored
	}
	return pair, nil
}

// trusted returns what Java trusts: the certificate entries, and the first certificate of each key entry.
func (f jksFile) trusted() (all [][]byte, err error) {
	for _, alias := range f.store.Aliases() {
		if entry, err := f.store.GetTrustedCertificateEntry(alias); err == nil {
			all = append(all, entry.Certificate.Content)
		} else if chain, _ := f.store.GetPrivateKeyEntryCertificateChain(alias); len(chain) > 0 {
			all = append(all, chain[0].Content)
		}
	}
	return all, nil
}
