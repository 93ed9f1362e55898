package avro

import (
	"encoding/json"
	"math/big"
	"slices"
	"strconv"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

// A decimal type with more digits or bytes is shown as bytes, because conversion takes more than linear time.
const (
	maxPrecision   = 990
	maxDecimalSize = 512
)

// decimal is an integer in big-endian two's complement, of which the last scale digits are the fraction.
type decimal struct{ precision, scale int }

func parseDecimal(v *jsontree.Value, size int) logicalType {
	property := func(key string) (number int) {
		if member := v.Get(key); member.Is(jsontree.Number) {
			number, _ = strconv.Atoi(member.Text)
		}
		return number
	}
	t := decimal{precision: property("precision"), scale: property("scale")}
	valid := t.precision > 0 && t.scale >= 0 && t.scale <= t.precision
	if !valid || t.precision > maxPrecision || size > maxDecimalSize {
		return nil
	}
	return t
}

func (t decimal) decode(d *decoder, n *node) *schema.Mismatch {
	data, err := d.bytes(n)
	if err != nil {
		return err
	}
	if len(data) == 0 || len(data) > maxDecimalSize {
		return schema.Mismatchf("a decimal has %d bytes", len(data))
	}
	start := len(d.out)
	d.out = appendTwosComplement(d.out, data)
	if d.out[start] == '-' {
		start++
	}
	if len(d.out)-start > t.precision {
		return schema.Mismatchf("a decimal has more digits than its precision of %d", t.precision)
	}
	for len(d.out)-start <= t.scale {
		d.out = slices.Insert(d.out, start, '0')
	}
	if t.scale > 0 {
		d.out = slices.Insert(d.out, len(d.out)-t.scale, '.')
	}
	return nil
}

func appendTwosComplement(dst, data []byte) []byte {
	if len(data) <= 8 {
		number := int64(int8(data[0]))
		for _, b := range data[1:] {
			number = number<<8 | int64(b)
		}
		return strconv.AppendInt(dst, number, 10)
	}
	number := new(big.Int).SetBytes(data)
	if data[0] >= 0x80 {
		number.Sub(number, modulus(len(data)))
	}
	return number.Append(dst, 10)
}

func modulus(size int) *big.Int { return new(big.Int).Lsh(big.NewInt(1), uint(8*size)) }

func powerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

// exactNumber reads a JSON number. It returns nil for any other text, and for a number of extreme size.
func exactNumber(text string) *big.Rat {
	if len(text) > 2*maxPrecision || !json.Valid([]byte(text)) || jsontree.HasHugeExponent(text) {
		return nil
	}
	number, _ := new(big.Rat).SetString(text)
	return number
}

// encode takes a number, or a string that holds one. It never rounds.
func (t decimal) encode(e *encoder, n *node, v *jsontree.Value) *schema.Mismatch {
	e.steps += bigNumberSteps
	number := exactNumber(v.Text)
	if number == nil {
		return expected("a decimal number", v)
	}
	number.Mul(number, new(big.Rat).SetInt(powerOfTen(t.scale)))
	unscaled := number.Num()
	if !number.IsInt() || unscaled.CmpAbs(powerOfTen(t.precision)) >= 0 {
		return schema.Mismatchf("%s does not fit a decimal of precision %d and scale %d", v.Text, t.precision, t.scale)
	}
	bits := unscaled.BitLen()
	if unscaled.Sign() < 0 {
		bits = new(big.Int).Not(unscaled).BitLen()
	}
	size := max(bits/8+1, n.size)
	unscaled.Mod(unscaled, modulus(size))
	return e.bytes(n, unscaled.FillBytes(make([]byte, size)))
}
