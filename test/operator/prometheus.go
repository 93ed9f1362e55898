//go:build processes

package operator

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// Prometheus runs the job that kalda init wrote and the project's alert rules, unchanged.
type Prometheus struct {
	*launch.Process
	site     *Site
	address  string
	interval time.Duration
}

// StartPrometheus starts the site's Prometheus. The interval is that of the scrapes and of the rules, and also
// the time that a scrape may take.
func (s *Site) StartPrometheus(interval time.Duration) *Prometheus {
	p := &Prometheus{Process: s.NewProcess(s.Name + "-prometheus"), site: s, interval: interval}
	p.address = fmt.Sprint("127.0.0.1:", s.Port())
	suite.Must(s.T, p.configure())
	suite.Must(s.T, p.Spawn(nil, "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
		"--web.listen-address="+p.address, "--log.level=warn"))
	return p
}

func (p *Prometheus) configure() error {
	job, err := os.ReadFile(p.site.Path("prometheus.yml"))
	if err != nil {
		return err
	}
	const settings = "global: {scrape_interval: %v, scrape_timeout: %[1]v, evaluation_interval: %[1]v}\nrule_files: [%q]\n"
	rules := filepath.Join(p.Env.Root, "packaging/prometheus/alerts.yml")
	config := fmt.Appendf(job, settings, p.interval, rules)
	return errors.Join(os.WriteFile(filepath.Join(p.Dir, "prometheus.yml"), config, 0o600),
		p.Env.Run(p.Dir, nil, "cp", p.site.Path("ca.crt"), "."))
}

// Reload gives Prometheus the files that kalda init has changed.
func (p *Prometheus) Reload() { suite.Must(p.site.T, p.configure(), p.Signal(syscall.SIGHUP)) }

// Get decodes the data of an answer of the HTTP API.
func (p *Prometheus) Get(path string, data any) error {
	client := http.Client{Timeout: time.Minute}
	response, err := client.Get("http://" + p.address + "/api/v1/" + path)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("the answer of Prometheus to %s is %s", path, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(&struct{ Data any }{data})
}

// Series is one element of a query's result.
type Series struct {
	Labels map[string]string `json:"metric"`
	Sample [2]json.Number    `json:"value"` // its time and its value
}

func (s Series) String() string { return fmt.Sprint(s.Labels) }

// Query evaluates an expression now. Its values must be finite.
func (p *Prometheus) Query(expression string) ([]Series, error) {
	var data struct{ Result []Series }
	err := p.Get("query?query="+url.QueryEscape(expression), &data)
	return data.Result, err
}
