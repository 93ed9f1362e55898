package zkconsole

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/transport/memnet"
)

func TestAnEditedFileIsCheckedForTheNextStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &trio{T: t, network: memnet.New()}
		c := e.start(1)
		original, err := os.ReadFile(c.config.Path)
		e.must(err)
		for line, want := range map[string]string{
			"syncLimit=7":        "[]",
			"tickTime=x":         "does not load",
			"sslQuorum=true":     "does not load",
			"dataLogDir=nowhere": "holds no data",
		} {
			e.must(os.WriteFile(c.config.Path, fmt.Append(original, line), 0o600))
			time.Sleep(2 * time.Second)
			r := c.view(t.Context()).Self.Report
			if !strings.Contains(fmt.Sprint(r.RestartProblems), want) || r.Settings["syncLimit"] != "5" {
				t.Errorf("%s: %+v", line, r)
			}
		}
	})
}
