package protobuf

import (
	"bytes"
	"regexp"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/registry/schema"
)

const (
	payments     = "message Paid { int32 paid = 1; } message Refunded { int32 refunded = 1; } }"
	plainEvent   = p3 + "message Event { map<string, string> labels = 1; " + payments
	spelledEvent = p3 + `message Event { repeated LabelsEntry labels = 1;
		message LabelsEntry { option map_entry = true; string key = 1; string value = 2; }` + payments
	// formerEvent is what 0.4.0 stored for both.
	formerEvent = `syntax = "proto3";

message Event {
  map<string, string> labels = 1;

  message Paid {
    int32 paid = 1;
  }

  message Refunded {
    int32 refunded = 1;
  }
}
`
)

func checkRefunded(t *testing.T, s *parsed, index int) {
	t.Helper()
	want := []byte{4, 0, byte(2 * index), 8, 42}
	if got := roundTrip(t, s, `{"refunded":42}`, "Event.Refunded"); !bytes.Equal(got, want) {
		t.Errorf("got %v, want %v in:\n%s", got, want, s.Canonical())
	}
	roundTrip(t, s, `{"labels":{"a":"b"}}`, "")
}

func TestMaps_MessagesKeepTheSendersPositions(t *testing.T) {
	spelled := mustParse(t, spelledEvent)
	for text, index := range map[string]int{
		plainEvent:                             1,
		spelledEvent:                           2,
		spelledEvent + "option (unknown) = 1;": 2,
		spelled.Serialized():                   2,
		spelled.Normalized():                   1,
		p3 + "message Event { map<string, string> labels = 1; message Refunded { int32 refunded = 1; } }": 0,
	} {
		sent := mustParse(t, text)
		checkForms(t, sent)
		checkRefunded(t, sent, index)
		checkRefunded(t, mustParse(t, sent.Canonical()), index)
		checkRefunded(t, mustParse(t, `import public "e";`, schema.Import{Name: "e", Text: text}), index)
		nested := regexp.MustCompile(`message \w+`).FindAllString(sent.Canonical(), -1)[1:]
		if slices.Index(nested, "message Refunded") != index {
			t.Errorf("Refunded is not at %d in:\n%s", index, sent.Canonical())
		}
	}
	if spelled.Structure() == mustParse(t, plainEvent).Structure() {
		t.Error("schemas with different positions are equal")
	}
}

// Confluent's Python serializer sends a descriptor, and counts its entry types even with normalize.schemas.
func TestMaps_NormalizedDescriptorKeepsItsPositions(t *testing.T) {
	descriptor := mustParse(t, mustParse(t, spelledEvent).Serialized())
	checkRefunded(t, mustParse(t, descriptor.Normalized()), 2)
	for _, stored := range []string{plainEvent, formerEvent} {
		if descriptor.LooseStructure() != mustParse(t, stored).LooseStructure() {
			t.Errorf("the descriptor does not find %s", stored)
		}
	}
}

func TestMaps_FormerTextKeepsItsMeaning(t *testing.T) {
	checkRefunded(t, mustParse(t, formerEvent), 2)
	for _, text := range []string{plainEvent, spelledEvent, mustParse(t, spelledEvent).Serialized()} {
		if got := mustParse(t, text).FormerText(); got != formerEvent {
			t.Errorf("got:\n%s", got)
		}
	}
}

// The registry gives schemas with the same structure one id in a subject.
func TestMaps_DescriptorEqualsTextUnlessAPositionDiffers(t *testing.T) {
	for body, want := range map[string]bool{
		"map<string, A> m = 1;":                           true,
		"map<string, A> m = 1; message B {}":              true,
		"message B {} message C {} map<string, A> m = 1;": true,
		"map<string, A> m = 1; message B {} message C {}": false, // [0, 1] is B for protoc, and C for Java.
	} {
		text := mustParse(t, p3+"message A {"+body+"}")
		descriptor := mustParse(t, serialize(text.file.FileDescriptorProto()))
		if got := descriptor.Structure() == text.Structure(); got != want {
			t.Errorf("%s: equal is %t", body, got)
		}
	}
}
