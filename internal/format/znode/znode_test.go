package znode

import (
	"encoding/json"
	"errors"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/record"
)

func codec[T any](decode func([]byte) (T, error), encode func(T) []byte) func([]byte) ([]byte, error) {
	return func(data []byte) ([]byte, error) {
		v, err := decode(data)
		if err != nil {
			return nil, err
		}
		return encode(v), nil
	}
}

// codecs decode and encode again, by a pattern of the path.
var codecs = map[string]func([]byte) ([]byte, error){
	"^/cluster/id":             codec(DecodeClusterID, EncodeClusterID),
	"^/controller$":            codec(DecodeController, Controller.Encode),
	"^/controller_epoch":       codec(DecodeControllerEpoch, EncodeControllerEpoch),
	"^/feature":                codec(DecodeFeatures, Features.Encode),
	"^/latest":                 codec(DecodeProducerIDBlock, ProducerIDBlock.Encode),
	"^/brokers/ids":            codec(DecodeBroker, Broker.Encode),
	"^/brokers/topics/[^/]*$":  codec(DecodeAssignment, Assignment.Encode),
	"/state$":                  codec(DecodePartitionState, PartitionState.Encode),
	"^/admin/preferred":        codec(DecodePartitionList, PartitionList.Encode),
	"^/admin/reassign":         codec(DecodeReassignments, Reassignments.Encode),
	"^/config/([^c]|clients)":  codec(DecodeConfig, Config.Encode),
	"^/config/changes":         codec(DecodeConfigChange, EncodeConfigChange),
	"^/log_dir":                codec(DecodeLogDirEvent, EncodeLogDirEvent),
	"^/delegation":             codec(DecodeToken, EncodeToken),
	"^/kafka-acl(-extended)?/": codec(DecodeACLs, ACLs.Encode),
	"/acl_changes": codec(DecodeACLChange, func(r Resource) []byte {
		_, data := EncodeACLChange(r)
		return data
	}),
}

func recode(path, body string) ([]byte, error) {
	for pattern, codec := range codecs {
		if regexp.MustCompile(pattern).MatchString(path) {
			return codec([]byte(body))
		}
	}
	return nil, errors.New("no codec")
}

func golden(t testing.TB) map[string]string {
	text, err := os.ReadFile("testdata/golden/kafka-2.8.2.txt")
	if err != nil {
		t.Fatal(err)
	}
	bodies := map[string]string{}
	for line := range strings.Lines(string(text)) {
		path, body, _ := strings.Cut(strings.TrimSpace(line), " ")
		bodies[path] = body
	}
	return bodies
}

// Apache's key order varies, so JSON is compared by value.
func TestApachesZnodesEncodeAlike(t *testing.T) {
	value := func(data []byte) (v any) {
		if json.Unmarshal(data, &v) != nil {
			return string(data)
		}
		return v
	}
	for path, body := range golden(t) {
		if got, err := recode(path, body); !reflect.DeepEqual(value(got), value([]byte(body))) {
			t.Errorf("%s: got %s (%v), want %s", path, got, err, body)
		}
	}
}

func TestPasswordsEncodedWithTheUTF8ReadingOfTheSecret(t *testing.T) {
	value, _ := PasswordEncoder{Secret: "grün"}.Encode("hidden")
	for _, e := range []PasswordEncoder{{Secret: "grÃ¼n"}, {Secret: "new", OldSecret: "grÃ¼n"}} {
		if got, err := e.Decode(value); got != "hidden" {
			t.Errorf("%+v: got %q, %v", e, got, err)
		}
	}
}

func TestApachesCredentials(t *testing.T) {
	for path, cipher := range map[string]string{"/config/brokers/7": "", "/config/brokers/8": "AES/GCM/NoPadding"} {
		config, _ := DecodeConfig([]byte(golden(t)[path]))
		ours, _ := PasswordEncoder{Secret: "secret", Cipher: cipher}.Encode("hidden")
		for _, value := range []string{config["listener.name.a.ssl.key.password"], ours} {
			if got, err := (PasswordEncoder{Secret: "new", OldSecret: "secret"}).Decode(value); got != "hidden" {
				t.Errorf("%s: got %q, %v", path, got, err)
			}
			if _, err := (PasswordEncoder{Secret: "wrong"}).Decode(value); !errors.Is(err, ErrWrongSecret) {
				t.Errorf("%s with a wrong secret: %v", path, err)
			}
		}
	}
	config, _ := DecodeConfig([]byte(golden(t)["/config/users/alice"]))
	credential, err := DecodeScram("alice", "SCRAM-SHA-256", config["SCRAM-SHA-256"])
	if err != nil {
		t.Fatal(err)
	}
	if key, value := EncodeScram(credential); value != config[key] || credential.Iterations != 8192 {
		t.Errorf("got %s=%s, want %v", key, value, config)
	}
	if name := Sanitize("CN=a b*"); golden(t)["/config/users/"+name] == "" {
		t.Errorf("Apache has no user %s", name)
	}
}

func TestMalformedBodies(t *testing.T) {
	for path, bodies := range map[string][]string{
		"/cluster/id":        {"", "{}", "null"},
		"/controller":        {"{}", `{"brokerid":"1"}`},
		"/controller_epoch":  {"", "-1"},
		"/latest":            {"{}", `{"block_start":"0","block_end":"9223372036854775807"}`},
		"/brokers/ids/1":     {"{}", `{"endpoints":["A://h:1"]}`, `{"endpoints":["SSL://h:70000"]}`},
		"/brokers/topics/t":  {"", `{"partitions":{"0":[]}}`, `{"partitions":{"0":[1,1]}}`, `{"partitions":{"x":[1]}}`},
		"/state":             {`{"leader":1,"isr":[1]}`, `{"controller_epoch":1,"leader":1,"version":1,"leader_epoch":0,"isr":[1,`},
		"/admin/reassign":    {`{"partitions":[{"topic":"t","replicas":[1]}]}`},
		"/config/users/u":    {"{}", `{"config":{"k":1}}`, "hidden"},
		"/kafka-acl/Topic/t": {`{"version":1,"acls":[{"principal":"User:a","host":"*","operation":"Read"}]}`},
	} {
		for _, body := range bodies {
			if _, err := recode(path, body); !errors.Is(err, ErrMalformed) || strings.Contains(err.Error(), "hidden") {
				t.Errorf("%s with %q: %v", path, body, err)
			}
		}
	}
}

// Whatever a decoder accepts encodes to a body that it accepts too.
func FuzzBodies(f *testing.F) {
	for _, body := range golden(f) {
		f.Add([]byte(body))
		config, _ := DecodeConfig([]byte(body))
		for _, value := range config {
			f.Add([]byte(value))
		}
	}
	f.Add(EncodeToken(&record.DelegationToken{Owner: "User:a", Requester: "User:b", TokenID: "id"}))
	f.Fuzz(func(t *testing.T, data []byte) {
		for pattern, codec := range codecs {
			if once, err := codec(data); err == nil {
				if _, err := codec(once); err != nil {
					t.Errorf("%s: decoding the encoded %s failed: %v; want no error", pattern, once, err)
				}
			}
		}
		var parsed partitionStateJSON
		if scanned, ok := scanPartitionState(data); ok && json.Unmarshal(data, &parsed) == nil {
			if scanned.Version = 1; !reflect.DeepEqual(scanned, parsed) {
				t.Errorf("scanned %v, parsed %v", scanned, parsed)
			}
		}
		if name, err := Desanitize(Sanitize(string(data))); name != string(data) {
			t.Errorf("the name came back as %q: %v", name, err)
		}
		_, _ = DecodeScram("u", "SCRAM-SHA-256", string(data))
		_, _ = PasswordEncoder{Secret: "secret"}.Decode(string(data))
	})
}
