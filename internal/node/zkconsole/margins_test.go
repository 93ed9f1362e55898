package zkconsole

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/query/stopquery"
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
				t.Errorf("after adding %s the report is %+v; want %q in RestartProblems, and syncLimit still 5",
					line, r, want)
			}
		}
	})
}

func TestCanStopWarnsOfAServerThatWouldNotRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &trio{T: t, network: memnet.New()}
		e.start(1)
		e.start(2)
		e.must(os.WriteFile(e.start(3).config.Path, []byte("tickTime=x"), 0o600))
		time.Sleep(15 * time.Second)
		query := stopquery.Ensemble{Network: e.network.Host("app"), Servers: []string{"zk1:2181"}}
		for id, warns := range map[int64]bool{1: false, 2: false, 3: true} {
			v := query.Ask(t.Context(), id)
			if text := v.Text(nil); !v.CanStop() || strings.Contains(text, "after a restart") != warns {
				t.Errorf("server %d: %s", id, text)
			}
			if v = v.ForRestart(true); v.CanStop() == warns {
				t.Errorf("server %d, for a restart: %s", id, v.Text(nil))
			}
		}
	})
}
