package node

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Credentials of users are kept and told of, though no listener asks for them yet: kafka-configs --describe of users asks
// for them after their quotas. The answers are Apache Kafka 4.4.0's to the same requests.
func TestScramCredentials_AsApaches(t *testing.T) {
	n, _ := started(t, embedded(t, t.TempDir()))
	defer stop(t, n)
	cl := client(t, n)
	ctl := client(t, n, kgo.SeedBrokers(n.Addr("CONTROLLER").String()))
	const (
		twice   = "92 A user credential cannot be altered twice in the same request"
		missing = "91 Attempt to delete a user credential that does not exist"
		unknown = "91 Attempt to describe a user credential that does not exist: "
	)
	for _, c := range []struct{ do, want string }{
		{"describe", ""},
		{"describe a", "a: " + unknown + "a"},
		{"alter +a/1/4096 +b/2/8192", "a: 0, b: 0"},
		{"alter +c/1/4096 +c/2/8192", "c: " + twice},
		{"alter -a/1 +a/2/4096", "a: " + twice},
		{"alter -d/1 +d/1/4096", "d: " + missing},
		{"alter +e/1/4095 +e/2/4096", "e: 93 Too few iterations"},
		{"alter +e/2/4096 +e/1/4095", "e: " + twice},
		{"alter +e/1/16385", "e: 93 Too many iterations"},
		{"alter +e/3/4", "e: 33 Unknown SCRAM mechanism"},
		{"alter -e/0", "e: 33 Unknown SCRAM mechanism"},
		{"alter +/1/4096", ": 93 Username must not be empty"},
		{"alter -b/2 +h/1/4096 +g/1/4", "b: 0, h: 0, g: 93 Too few iterations"},
		{"alter +a/2/5000", "a: 0"},
		{"describe", "a: 0 1=4096 2=5000, h: 0 1=4096"},
		{"describe h zz", "h: 0 1=4096, zz: " + unknown + "zz"},
		{"describe a a", "a: 92 Cannot describe SCRAM credentials for the same user twice in a single request: a"},
		{"controller", "a: 0 1=4096 2=5000, h: 0 1=4096"},
		{"controller h zz", "h: 0 1=4096, zz: " + unknown + "zz"},
	} {
		what, rest, _ := strings.Cut(c.do, " ")
		var got []string
		switch users := strings.Fields(rest); what {
		case "alter":
			got = alterScram(t, cl, users)
		case "describe":
			got = describeScram(t, cl, users)
		case "controller": // its listener answers as a broker's does, where Apache's refuses what it offers
			got = describeScram(t, ctl.SeedBrokers()[0], users)
		}
		if got := strings.Join(got, ", "); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.do, got, c.want)
		}
	}
}

func alterScram(t *testing.T, cl *kgo.Client, changes []string) (out []string) {
	t.Helper()
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	for _, c := range changes {
		var mechanism int8
		var iterations int32
		user, rest, _ := strings.Cut(c[1:], "/")
		_, _ = fmt.Sscanf(rest, "%d/%d", &mechanism, &iterations) // deletions have no iterations
		if c[0] == '-' {
			req.Deletions = append(req.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{
				Name: user, Mechanism: mechanism,
			})
			continue
		}
		req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: user, Mechanism: mechanism, Iterations: iterations, Salt: []byte("salt"), SaltedPassword: []byte("salted"),
		})
	}
	resp, err := req.RequestWith(t.Context(), cl)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range resp.Results {
		out = append(out, outcome(r.User, r.ErrorCode, r.ErrorMessage))
	}
	return out
}

func describeScram(t *testing.T, cl kmsg.Requestor, users []string) (out []string) {
	t.Helper()
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	for _, u := range users {
		req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: u})
	}
	resp, err := req.RequestWith(t.Context(), cl)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range resp.Results {
		text := outcome(r.User, r.ErrorCode, r.ErrorMessage)
		for _, i := range r.CredentialInfos {
			text += fmt.Sprintf(" %d=%d", i.Mechanism, i.Iterations)
		}
		out = append(out, text)
	}
	return out
}

func outcome(user string, code int16, message *string) string {
	text := fmt.Sprintf("%s: %d", user, code)
	if message != nil && *message != "" {
		text += " " + *message
	}
	return text
}
