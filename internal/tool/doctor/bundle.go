package doctor

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/query/healthquery"
	"github.com/kalda/kalda/internal/query/zkquery"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/transport"
)

// A bundle is meant to be sent to strangers. So it copies no file, no log and no environment variable:
// settings are rendered as DescribeConfigs does, which withholds passwords and the values of unknown keys.

const (
	bundleFolder = "kalda-bundle"
	maxWordBytes = 16 << 20
)

// attachment is one file of the bundle.
type attachment struct{ name, text string }

// attach adds a file to the bundle unless it is empty, and notes the error that kept it from being whole.
func (r *Report) attach(name, text string, err error) {
	if text != "" {
		r.attachments = append(r.attachments, attachment{name, text})
	}
	if err != nil {
		r.missing = append(r.missing, printable.RedactURLs(fmt.Sprintf("%s: %v", name, err)))
	}
}

// WriteBundle writes the report and its attachments as a tar.gz archive.
func (r *Report) WriteBundle(w io.Writer) error {
	var asText, asJSON strings.Builder
	r.WriteText(&asText, true)
	if err := r.WriteJSON(&asJSON); err != nil {
		return err
	}
	files := append([]attachment{
		{"findings.txt", asText.String()},
		{"findings.json", asJSON.String()},
		{"doctor-version.txt", cli.VersionLine() + "\n"},
		{"missing.txt", strings.Join(r.missing, "\n")},
	}, r.attachments...)
	compressed := gzip.NewWriter(w)
	compressed.Comment = bundleFolder
	archive, now := tar.NewWriter(compressed), time.Now()
	for _, f := range files {
		header := &tar.Header{
			Name: bundleFolder + "/" + f.name, Mode: 0o600, Size: int64(len(f.text)), ModTime: now,
		}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := io.WriteString(archive, f.text); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}

// checkReplaceable refuses a file that holds anything but an earlier bundle, because
// `kalda doctor --bundle server.properties` is an easy slip.
func checkReplaceable(file string) error {
	if info, err := os.Stat(file); err != nil || info.Size() == 0 {
		return nil // The write reports a path that cannot be used.
	}
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	if old, err := gzip.NewReader(f); err != nil || old.Comment != bundleFolder {
		return fmt.Errorf("%s exists, and is not a bundle", file)
	}
	return nil
}

func (x *examination) attachLocalSettings() {
	var text strings.Builder
	for _, e := range x.cfg.DescribeBroker(config.Dynamic{}) {
		if x.cfg.Key(e.Key.Name) != nil { // An unknown key may be the broken-off rest of a password's line.
			writeSetting(&text, e.Key.Name, e.Value)
		}
	}
	x.attach("local/settings.txt", text.String(), nil)
	if x.options.Bootstrap == "" && len(x.lockedDirs) > 0 {
		x.attach("metrics and stacks", "", errors.New("they need --bootstrap-server"))
	}
}

func writeSetting(w io.Writer, name string, value *string) {
	if value == nil {
		fmt.Fprintf(w, "# %s is hidden or not set\n", name)
	} else {
		fmt.Fprintf(w, "%s=%s\n", name, printable.RedactURLs(*value))
	}
}

// attachCluster adds the topics, the nodes' reports, and each broker's settings, metrics and stacks.
func (x *examination) attachCluster(
	ctx context.Context, c *health.Cluster, server kmsg.Requestor, network transport.Network,
) {
	x.attachTopics(ctx, c.Topics, server)
	nodes := *c
	nodes.Topics = nil
	x.attachJSON("cluster.json", nodes)
	links := healthquery.NewLinks(network, "", clusterCheckTimeout)
	defer links.Close()
	for _, b := range c.Brokers {
		id := fmt.Sprint(b.ID)
		switch {
		case b.Contact == health.Answered:
			x.attachBroker(ctx, id, links.To(b.ID, b.Addr))
		case c.Origin != nil && c.Origin.ID == int64(b.ID):
			x.attachBroker(ctx, id, server)
		default:
			x.attach("broker-"+id, "", errors.New("it does not answer"))
		}
	}
}

func (x *examination) attachJSON(name string, observations any) {
	text, err := json.MarshalIndent(observations, "", "  ")
	x.attach(name, string(text), err)
}

func (x *examination) attachTopics(ctx context.Context, topics []health.Topic, server kmsg.Requestor) {
	var names []string
	for _, t := range topics {
		names = append(names, t.Name)
	}
	settings, err := healthquery.Settings(ctx, server, kmsg.ConfigResourceTypeTopic, names)
	var text strings.Builder
	for _, t := range topics {
		fmt.Fprintf(&text, "[%s]\n", t.Name)
		for _, s := range settings[t.Name] {
			if s.Source == kmsg.ConfigSourceDynamicTopicConfig && !s.IsSensitive {
				writeSetting(&text, s.Name, s.Value)
			}
		}
		for i, p := range t.Partitions {
			fmt.Fprintf(&text, "partition %d: leader %d, replicas %v, ISR %v\n", i, p.Leader, p.Replicas, p.ISR)
		}
	}
	x.attach("topics.txt", text.String(), err)
}

func (x *examination) attachBroker(ctx context.Context, id string, broker kmsg.Requestor) {
	folder := "broker-" + id + "/"
	settings, err := healthquery.Settings(ctx, broker, kmsg.ConfigResourceTypeBroker, []string{id})
	var text strings.Builder
	for _, s := range settings[id] {
		if !s.IsSensitive {
			writeSetting(&text, s.Name, s.Value)
		}
	}
	x.attach(folder+"settings.txt", text.String(), err)

	answer, _, err := healthquery.Ask(ctx, broker, healthquery.Question{Diagnostics: true})
	if err == nil && answer.Metrics == "" {
		err = errors.New(cmp.Or(answer.Refusal, "only Kalda 0.4 and later send them"))
	}
	x.attach(folder+"metrics.txt", answer.Metrics, err)
	x.attach(folder+"stacks.txt", answer.Stacks, err)
}

// attachEnsemble adds what the whitelist of each ZooKeeper server allows.
func (x *examination) attachEnsemble(ctx context.Context, e *health.Ensemble, network transport.Network) {
	x.attachJSON("ensemble.json", e)
	for _, s := range e.Servers {
		folder := "zookeeper-" + url.QueryEscape(cmp.Or(s.ID, s.Addr)) + "/"
		if s.Addr == "" || s.Failure != "" {
			x.attach(folder, "", errors.New("it has no known client port that answers"))
			continue
		}
		for _, file := range []struct{ name, word string }{
			{"status.txt", "srvr"}, {"settings.txt", "conf"}, {"metrics.txt", "mntr"}, {"stacks.txt", "stck"},
		} {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			text, err := zkquery.Word(ctx, network, s.Addr, file.word, maxWordBytes)
			cancel()
			if err == nil && (text == "" || strings.Contains(text, "not in the whitelist")) {
				text, err = "", fmt.Errorf("the server does not know %s, or lacks it in 4lw.commands.whitelist", file.word)
			}
			x.attach(folder+file.name, text, err)
		}
	}
}
