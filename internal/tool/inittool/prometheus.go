package inittool

import (
	"fmt"
	"strings"
)

const prometheusJob = `# A job for Prometheus. Its paths are relative to this file.
scrape_configs:
  - job_name: %s
    scheme: https
    static_configs:
      - targets: %s
        labels: {software: kalda}
    tls_config:
      ca_file: ca.crt
%s
`

func (c *change) targets() string {
	return `["` + strings.Join(c.Cluster.HTTPAddresses(), `", "`) + `"]`
}

func (c *change) putPrometheusJob(name, login string) {
	c.put(prometheusFile, fmt.Sprintf(prometheusJob, name, c.targets(), login))
}

// updateTargets replaces the previous list of targets, unless the operator has changed it.
func (c *change) updateTargets(previous string) {
	if text, err := c.read(prometheusFile); err == nil {
		c.put(prometheusFile, strings.ReplaceAll(text, previous, c.targets()))
	}
	c.sayf("Let Prometheus scrape %s.", c.targets())
}
