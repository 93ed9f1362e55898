//go:build processes

package operator

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kalda/kalda/test/suite"
)

// Site is the folder that kalda init writes for one cluster.
type Site struct {
	*Operator
	Name string
}

// Site returns the site whose folder has that name. The folder need not exist yet.
func (o *Operator) Site(name string) *Site { return &Site{o, name} }

// Path returns the path of a file in the folder.
func (s *Site) Path(elements ...string) string {
	return filepath.Join(s.Work, s.Name, filepath.Join(elements...))
}

// Admin runs a command with the site's administrator as the profile.
func (s *Site) Admin(c Command) string { return s.Do(s.WithProfile(c)) }

// WithProfile makes the site's administrator the profile of a command.
func (s *Site) WithProfile(c Command) Command {
	return c.Set("KALDA_PROFILE", s.Path("admin.properties"))
}

// Password returns the password in admin.properties or prometheus.yml.
func (s *Site) Password(file string) string {
	text, err := os.ReadFile(s.Path(file))
	suite.Must(s.T, err)
	return string(regexp.MustCompile(`password(?:=|: )"(.*)"`).FindSubmatch(text)[1])
}

// Login makes a client log in with the mechanism that kalda init enables.
func Login(user, password string) kgo.Opt {
	return kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism())
}

// Dial trusts only the authorities that the site's ca.crt holds now.
func (s *Site) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	authorities, err := os.ReadFile(s.Path("ca.crt"))
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(authorities)
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: 10 * time.Second}, Config: config}
	return dialer.DialContext(ctx, network, address)
}

// ReadAll passes on the topics' records, at least up to their last stable offsets. The client must be new. If the
// topics have transactions, it must keep control records.
func ReadAll(ctx context.Context, client *kgo.Client, topics []string, receive func(*kgo.Record)) error {
	type partition struct {
		topic string
		index int32
	}
	admin := kadm.NewClient(client)
	starts, errStarts := admin.ListStartOffsets(ctx, topics...)
	ends, errEnds := admin.ListCommittedOffsets(ctx, topics...)
	if err := errors.Join(errStarts, errEnds, starts.Error(), ends.Error()); err != nil {
		return fmt.Errorf("listing the offsets: %w", err)
	}
	unread := map[partition]int64{}
	ends.Each(func(end kadm.ListedOffset) {
		if end.Offset > starts[end.Topic][end.Partition].Offset {
			unread[partition{end.Topic, end.Partition}] = end.Offset
		}
	})
	client.AddConsumeTopics(topics...)
	for len(unread) > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			var faults []string
			for p, end := range unread {
				faults = append(faults, fmt.Sprintf("%s-%d is not read up to %d", p.topic, p.index, end))
			}
			return errors.Join(err, Summarize(faults))
		}
		for _, r := range fetches.Records() {
			if !r.Attrs.IsControl() {
				receive(r)
			}
			if p := (partition{r.Topic, r.Partition}); r.Offset+1 >= unread[p] {
				delete(unread, p)
			}
		}
	}
	return nil
}
