//go:build long || processes

package acl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/principal"
)

// step is one request of testdata/requests.txt, which describes the syntax.
type step struct {
	title, listener, body, until string
	key, version                 int16
	users                        []string
}

var (
	stepLine = regexp.MustCompile(`^(broker|controller|both) (\w+) ([\d,]+)(?: as (\S+))? (\{.*\})(?: until (.*))?$`)
	repeated = regexp.MustCompile(`<[^>]*>`)
	bareKey  = regexp.MustCompile(`([{ ])([A-Z]\w*):`)
	variable = regexp.MustCompile(`\$[\w-]+`)
)

func loadSteps(t *testing.T) (steps []step) {
	text, err := os.ReadFile("testdata/requests.txt")
	if err != nil {
		t.Fatal(err)
	}
	var everybody []string
	for _, u := range users() {
		everybody = append(everybody, u.name)
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		m := stepLine.FindStringSubmatch(line)
		if m == nil {
			t.Fatalf("malformed step: %s", line)
		}
		s := step{body: m[5], until: m[6], users: everybody}
		for ; kmsg.NameForKey(s.key) != m[2]; s.key++ {
			if s.key > kmsg.MaxKey {
				t.Fatalf("unknown API: %s", line)
			}
		}
		if m[4] != "" {
			s.users = strings.Split(m[4], ",")
		}
		for s.listener = range strings.FieldsSeq(strings.Replace(m[1], "both", "broker controller", 1)) {
			for version := range strings.SplitSeq(m[3], ",") {
				n, _ := strconv.Atoi(version)
				s.version, s.title = int16(n), strings.Join([]string{s.listener, m[2], version, s.body}, " ")
				steps = append(steps, s)
			}
		}
	}
	return steps
}

func asJSON(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

func (c *client) request(s step, name string) kmsg.Request {
	body := repeated.ReplaceAllStringFunc(s.body, func(item string) string {
		var items []string
		for _, resource := range []string{"ok", "ok-missing", "secret", "secret-missing"} {
			items = append(items, strings.ReplaceAll(item[1:len(item)-1], "@", resource))
		}
		return strings.Join(items, ", ")
	})
	body = bareKey.ReplaceAllString(strings.ReplaceAll(body, "%", name), `$1"$2":`)
	body = variable.ReplaceAllStringFunc(body, func(v string) string { return cmp.Or(c.values[v], v) })
	req, decoder := kmsg.RequestForKey(s.key), json.NewDecoder(strings.NewReader(body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(req); err != nil {
		c.t.Fatalf("%s: %v", s.title, err)
	}
	req.SetVersion(s.version)
	return req
}

// answer sends a step as one user, and sets the variables that the response defines.
func (c *client) answer(s step, name string) string {
	resp := c.ask(s.listener, name, c.request(s, name))
	switch r := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		for _, t := range r.Topics {
			if name == admin {
				c.values["$"+t.Topic] = asJSON(t.TopicID)
			}
		}
	case *kmsg.InitProducerIDResponse:
		if name == admin {
			c.values["$producer"] = asJSON(r.ProducerID)
		}
	case *kmsg.FetchResponse:
		c.values["$session"] = asJSON(r.SessionID)
	case *kmsg.CreateDelegationTokenResponse:
		c.values["$hmac"] = asJSON(r.HMAC)
	case *kmsg.EnvelopeResponse:
		if inner := (&kmsg.CreateTopicsResponse{Version: 2}); r.ErrorCode == 0 && inner.ReadFrom(r.ResponseData[4:]) == nil {
			resp = inner
		}
	}
	return cmp.Or(c.render(reflect.ValueOf(resp)), "ok")
}

// prepare creates the users' ACLs and sets the constant variables.
func (c *client) prepare() {
	create := &kmsg.CreateACLsRequest{Version: 3}
	for _, u := range users() {
		for _, b := range u.acls {
			b.Principal = "User:" + u.name
			create.Creations = append(create.Creations, b)
		}
	}
	c.ask("broker", admin, create)
	now := time.Now().UnixMilli()
	for name, header := range map[string]batch.Meta{
		"$batch":     batch.MetaWithoutProducer(0, -1, now),
		"$txn-batch": {BaseTimestamp: now, ProducerID: 77777, Transactional: true},
	} {
		records, err := batch.Build(nil, header, []batch.Record{{Value: []byte("v")}})
		if err != nil {
			c.t.Fatal(err)
		}
		c.values[name] = asJSON(records)
	}
	c.values["$ok-missing"], c.values["$secret-missing"] = asJSON([16]byte{7}), asJSON([16]byte{8})
	inner := &kmsg.CreateTopicsRequest{
		Version: 2, TimeoutMillis: 60000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "ok"}, {Topic: "secret"}},
	}
	c.values["$create-topics"] = asJSON(new(kmsg.RequestFormatter).AppendRequest(nil, inner, 0)[4:])
	c.values["$partial-principal"] = asJSON(principal.User("partial").Encode())
}

// run returns a paragraph for each step: its title, and each distinct answer under the users who got it.
func (c *client) run(steps []step) (paragraphs []string) {
	c.prepare()
	for _, s := range steps {
		if s.until != "" {
			var last strings.Builder
			c.eventually(&last, func() bool {
				got := c.answer(s, s.users[0])
				last.Reset()
				fmt.Fprintf(&last, "%s from %s; got %s", s.until, s.title, got)
				return regexp.MustCompile(s.until).MatchString(got)
			})
			continue
		}
		var answers []string
		who := map[string][]string{}
		for _, name := range s.users {
			got := strings.ReplaceAll(c.answer(s, name), "."+name+".", ".%.")
			if !slices.Contains(answers, got) {
				answers = append(answers, got)
			}
			who[got] = append(who[got], name)
		}
		lines := []string{s.title}
		for _, got := range answers {
			names := strings.Join(who[got], " ")
			if slices.Contains(who[got], "none") && len(s.users) == len(users()) {
				names = "none and all others"
			}
			lines = append(lines, "  "+names+": "+got)
		}
		paragraphs = append(paragraphs, strings.Join(lines, "\n"))
	}
	return paragraphs
}
