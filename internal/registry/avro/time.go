package avro

import (
	"encoding/binary"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

const (
	day           = 24 * time.Hour
	secondsPerDay = int64(day / time.Second)
	clockLayout   = "15:04:05.999999999"
	localLayout   = time.DateOnly + "T" + clockLayout

	// The years 0000 to 9999, in seconds since 1970.
	firstSecond = -62167219200
	lastSecond  = 253402300799
)

// timeType is a logical type that counts units since 1970, or since midnight.
type timeType struct {
	name   string
	kind   kind
	unit   time.Duration
	layout string
}

var timeTypes = [...]timeType{
	{"date", kindInt, day, time.DateOnly},
	{"time-millis", kindInt, time.Millisecond, clockLayout},
	{"time-micros", kindLong, time.Microsecond, clockLayout},
	{"timestamp-millis", kindLong, time.Millisecond, time.RFC3339Nano},
	{"timestamp-micros", kindLong, time.Microsecond, time.RFC3339Nano},
	{"timestamp-nanos", kindLong, time.Nanosecond, time.RFC3339Nano},
	{"local-timestamp-millis", kindLong, time.Millisecond, localLayout},
	{"local-timestamp-micros", kindLong, time.Microsecond, localLayout},
	{"local-timestamp-nanos", kindLong, time.Nanosecond, localLayout},
}

func (t *timeType) instant(count int64) time.Time {
	if t.unit == day {
		return time.Unix(count*secondsPerDay, 0).UTC()
	}
	perSecond := int64(time.Second / t.unit)
	return time.Unix(count/perSecond, count%perSecond*int64(t.unit)).UTC()
}

func (t *timeType) count(instant time.Time) int64 {
	if t.unit == day {
		return instant.Unix() / secondsPerDay
	}
	return instant.Unix()*int64(time.Second/t.unit) + int64(instant.Nanosecond())/int64(t.unit)
}

func (t *timeType) decode(d *decoder, n *node) *schema.Mismatch {
	count, err := d.integer(n.kind)
	if err != nil {
		return err
	}
	first, last := int64(firstSecond), int64(lastSecond)
	if t.layout == clockLayout {
		first, last = 0, secondsPerDay-1
	}
	instant := t.instant(count)
	if instant.Unix() < first || instant.Unix() > last {
		d.out = strconv.AppendInt(d.out, count, 10)
		return nil
	}
	d.out = instant.AppendFormat(append(d.out, '"'), t.layout)
	d.out = append(d.out, '"')
	return nil
}

func (t *timeType) encode(e *encoder, n *node, v *jsontree.Value) *schema.Mismatch {
	if v.Kind == jsontree.Number {
		return e.integer(n, v)
	}
	instant, err := time.Parse(t.layout, v.Text)
	if err != nil {
		example := time.Date(2025, time.December, 31, 23, 59, 0, 0, time.UTC)
		return expected("a "+t.name+" such as "+example.Format(t.layout), v)
	}
	if t.layout == clockLayout {
		instant = instant.AddDate(1970, 0, 0)
	}
	count := t.count(instant)
	if !t.instant(count).Equal(instant) || finerThanNanoseconds(v.Text) {
		return schema.Mismatchf("a %s cannot hold %s exactly", t.name, v.Text)
	}
	e.out = binary.AppendVarint(e.out, count)
	return nil
}

// finerThanNanoseconds reports whether a time has digits that time.Parse drops.
func finerThanNanoseconds(text string) bool {
	const nanosecondDigits = 9
	fraction := text[strings.IndexAny(text, ".,")+1:]
	zone := strings.TrimLeft(fraction, "0123456789")
	return len(strings.TrimRight(strings.TrimSuffix(fraction, zone), "0")) > nanosecondDigits
}
