package znode

import (
	"bytes"
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha1" //nolint:gosec // Apache's fallback key derivation is PBKDF2 with HMAC-SHA-1.
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/kalda/kalda/internal/format/textfile"
)

// Errors of a PasswordEncoder.
var (
	ErrNoSecret    = errors.New("password.encoder.secret is not set")
	ErrWrongSecret = errors.New("the password was not encrypted with this password.encoder.secret")
)

const (
	cipherCBC    = "AES/CBC/PKCS5Padding"
	saltSize     = 256
	gcmNonceSize = 12
	// maxIterations bounds the work that a znode can demand of its reader.
	maxIterations = 1 << 21
)

// PasswordEncoder encrypts the passwords among one broker's dynamic configs (KIP-226). Its fields are the
// password.encoder.* settings; a zero value means Apache's default.
type PasswordEncoder struct {
	Secret     string
	OldSecret  string // also tried when decoding
	KeyFactory string // PBKDF2WithHmacSHA512, or the same with SHA1, SHA256 or SHA384
	Cipher     string // AES/CBC/PKCS5Padding or AES/GCM/NoPadding
	KeyLength  int    // in bits
	Iterations int
}

// IsEncodedPassword reports whether a config value has the form that PasswordEncoder.Encode returns.
func IsEncodedPassword(value string) bool {
	f := splitFields(value, ":")
	return f.values["encryptedPassword"] != "" && f.values["cipherAlgorithm"] != ""
}

// Encode encrypts a password with a random salt and initialization vector.
func (e PasswordEncoder) Encode(password string) (string, error) {
	e.KeyFactory, e.Cipher = cmp.Or(e.KeyFactory, "PBKDF2WithHmacSHA512"), cmp.Or(e.Cipher, cipherCBC)
	e.KeyLength, e.Iterations = cmp.Or(e.KeyLength, 128), cmp.Or(e.Iterations, 4096)
	random := make([]byte, saltSize+aes.BlockSize)
	_, _ = rand.Read(random) // It never fails.
	salt, iv := random[:saltSize], random[saltSize:]
	block, err := e.blockCipher(salt)
	if err != nil {
		return "", err
	}
	data, extra := []byte(password), ""
	if e.usesGCM() {
		gcm, err := cipher.NewGCM(block)
		if err != nil {
			return "", err
		}
		iv = iv[:gcmNonceSize]
		data, extra = gcm.Seal(nil, iv, data, nil), ",authenticationTagLength:128"
	} else {
		padding := aes.BlockSize - len(data)%aes.BlockSize
		data = append(data, bytes.Repeat([]byte{byte(padding)}, padding)...)
		cipher.NewCBCEncrypter(block, iv).CryptBlocks(data, data)
	}
	text := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("encryptedPassword:%s,salt:%s,initializationVector:%s,keyFactoryAlgorithm:%s,"+
		"iterations:%d,keyLength:%d,cipherAlgorithm:%s,passwordLength:%d%s", text(data), text(salt), text(iv),
		e.KeyFactory, e.Iterations, e.KeyLength, e.Cipher, javaLength(password), extra), nil
}

// Decode decrypts a stored password with the algorithms that the value itself names.
func (e PasswordEncoder) Decode(value string) (string, error) {
	password, err := decodePassword(e.Secret, value)
	// Release 0.2.0 read the secrets in server.properties as UTF-8.
	secrets := []string{e.Secret, textfile.UTF8Reading(e.Secret), e.OldSecret, textfile.UTF8Reading(e.OldSecret)}
	for _, secret := range slices.Compact(secrets)[1:] {
		if err != nil && secret != "" {
			password, err = decodePassword(secret, value)
		}
	}
	return password, err
}

func decodePassword(secret, value string) (string, error) {
	f := splitFields(value, ":")
	e := PasswordEncoder{
		Secret: secret, KeyFactory: f.values["keyFactoryAlgorithm"], Cipher: f.values["cipherAlgorithm"],
		KeyLength: f.positive("keyLength"), Iterations: f.positive("iterations"),
	}
	data, salt, iv := f.bytes("encryptedPassword"), f.bytes("salt"), f.bytes("initializationVector")
	if f.invalid != "" {
		return "", malformed("the encrypted password has no valid %s", f.invalid)
	}
	block, err := e.blockCipher(salt)
	if err != nil {
		return "", err
	}
	decrypt := decryptCBC
	if e.usesGCM() {
		decrypt = decryptGCM
	}
	// CBC does not authenticate. The stored length catches the wrong keys that happen to give valid padding.
	plain, ok := decrypt(block, iv, data)
	if !ok || !utf8.Valid(plain) || strconv.Itoa(javaLength(string(plain))) != f.values["passwordLength"] {
		return "", ErrWrongSecret
	}
	return string(plain), nil
}

func decryptCBC(block cipher.Block, iv, data []byte) ([]byte, bool) {
	if len(iv) != aes.BlockSize || len(data)%aes.BlockSize != 0 {
		return nil, false
	}
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(data, data)
	padding := data[len(data)-1]
	plain, ok := bytes.CutSuffix(data, bytes.Repeat([]byte{padding}, int(padding)))
	return plain, ok && padding >= 1 && padding <= aes.BlockSize
}

func decryptGCM(block cipher.Block, iv, data []byte) ([]byte, bool) {
	gcm, err := cipher.NewGCMWithNonceSize(block, len(iv))
	if err != nil {
		return nil, false
	}
	plain, err := gcm.Open(nil, iv, data, nil)
	return plain, err == nil
}

func (e PasswordEncoder) usesGCM() bool {
	return strings.HasPrefix(strings.ToUpper(e.Cipher), "AES/GCM/")
}

// blockCipher checks the parameters and derives the key.
func (e PasswordEncoder) blockCipher(salt []byte) (cipher.Block, error) {
	digest := map[string]func() hash.Hash{
		"PBKDF2WithHmacSHA1": sha1.New, "PBKDF2WithHmacSHA256": sha256.New,
		"PBKDF2WithHmacSHA384": sha512.New384, "PBKDF2WithHmacSHA512": sha512.New,
	}[e.KeyFactory]
	switch {
	case e.Secret == "":
		return nil, ErrNoSecret
	case digest == nil:
		return nil, fmt.Errorf("key factory %q is not supported; use PBKDF2WithHmacSHA512", e.KeyFactory)
	case !e.usesGCM() && !strings.EqualFold(e.Cipher, cipherCBC):
		return nil, fmt.Errorf("cipher %q is not supported; use %s or AES/GCM/NoPadding", e.Cipher, cipherCBC)
	case e.KeyLength != 128 && e.KeyLength != 192 && e.KeyLength != 256:
		return nil, fmt.Errorf("an AES key has 128, 192 or 256 bits, not %d", e.KeyLength)
	case e.Iterations < 1 || e.Iterations > maxIterations:
		return nil, fmt.Errorf("the iteration count must be from 1 to %d, not %d", maxIterations, e.Iterations)
	}
	key, err := pbkdf2.Key(digest, e.Secret, salt, e.Iterations, e.KeyLength/8)
	if err != nil {
		return nil, err
	}
	return aes.NewCipher(key)
}

// javaLength is the length of a string in UTF-16 code units.
func javaLength(s string) int { return len(utf16.Encode([]rune(s))) }
