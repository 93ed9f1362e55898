package history

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// CheckNumbered is Check for one idempotent producer whose values are rising numbers, perhaps padded with
// blanks. Such a producer need not report what it sends: any number may be stored, but only in that order.
// Each acknowledgement must have its offset.
func CheckNumbered(acknowledged, final []Record) Anomalies {
	sent := map[int]string{}
	for _, r := range slices.Concat(final, acknowledged) {
		if number, err := strconv.Atoi(strings.TrimSpace(r.Value)); err == nil {
			sent[number] = r.Value
		}
	}
	var events []Event
	for _, number := range slices.Sorted(maps.Keys(sent)) {
		events = append(events, Event{Worker: "the producer", Op: "send", Value: sent[number]})
	}
	for _, r := range acknowledged {
		events = append(events, Event{Worker: "the producer", Op: "ack", Record: r})
	}
	found := Check(events, final)
	if i := slices.IndexFunc(acknowledged, func(r Record) bool { return r.Offset < 0 }); i >= 0 {
		found[Conflict] = append(found[Conflict], acknowledged[i].Value+" was acknowledged without an offset")
	}
	return found
}

// Err returns nil if there is no anomaly, and otherwise the count and an example of each kind.
func (a Anomalies) Err() (err error) {
	for _, kind := range Kinds() {
		if all := a[kind]; len(all) > 0 {
			withoutPadding := strings.Join(strings.Fields(all[0]), " ")
			err = errors.Join(err, fmt.Errorf("%d %s, such as: %s", len(all), kind, withoutPadding))
		}
	}
	return err
}
