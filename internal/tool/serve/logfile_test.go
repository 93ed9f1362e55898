package serve

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/tool/startscript"
)

func TestRotationDeletesOnlyTheOldestOfLog4jsFiles(t *testing.T) {
	for kept, want := range map[int]string{9: "-bcdefghijk", 20: "-abcdefghijk"} {
		path := filepath.Join(t.TempDir(), "server.log")
		for i, text := range []byte("abcdefghijk") {
			name, written := fmt.Sprint(path, ".", i+1), time.Unix(int64(i), 0)
			check(t, os.WriteFile(name, []byte{text}, 0o600))
			check(t, os.Chtimes(name, written, written))
		}
		check(t, os.WriteFile(path, []byte("-"), 0o600))
		check(t, rotate(path, kept))
		var got []byte
		for n := range 20 {
			text, _ := os.ReadFile(fmt.Sprint(path, ".", n))
			got = append(got, text...)
		}
		if string(got) != want {
			t.Errorf("keeping %d leaves %s", kept, got)
		}
	}
}

func TestALogMayGrowToItsConfiguredSize(t *testing.T) {
	for _, inBackground := range []bool{false, true} {
		t.Chdir(t.TempDir())
		const config = "log4j.rootLogger=INFO,f\nlog4j.appender.f.File=log\nlog4j.appender.f.MaxFileSize=100MB"
		check(t, os.WriteFile("config", []byte(config), 0o600))
		check(t, os.WriteFile("log", nil, 0o600))
		check(t, os.Truncate("log", 50<<20))
		env := map[string]string{"KAFKA_OPTS": "-Dlog4j.configuration=config", logFileVariable: "./log"}
		p := &process{out: io.Discard, getenv: func(name string) string { return env[name] }}
		if inBackground {
			p.backgroundLog = &logFile{path: "./log", maxSize: maxLogSize}
			p.out, p.statePipe = p.backgroundLog, io.Discard
		}
		_, err := p.followScript(startscript.KafkaServerStart)
		check(t, err)
		fmt.Fprint(p.out, "a")
		fmt.Fprint(p.out, "b")
		info, err := os.Stat("log")
		check(t, err)
		if info.Size() != 50<<20+2 {
			t.Errorf("in the background: %v; the log has %d bytes", inBackground, info.Size())
		}
	}
}
