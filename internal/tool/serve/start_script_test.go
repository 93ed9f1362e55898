package serve

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/tool/startscript"
)

func TestLogCopiesGetTheirLinesOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	stdout, _ := createLog("stdout")
	copies, err := openLogCopies([]startscript.LogFile{
		{Path: "all"},
		{Path: "./all"},
		{Path: "stdout"},
		{Path: "all/unwritable"},
		{Path: os.DevNull},
		{Path: "warnings", Threshold: "WARN"},
		{Path: "acls", Prefix: "[authorizer] "},
	}, []os.FileInfo{stdout})
	if err == nil {
		t.Error("the unwritable file is not reported")
	}
	logs := obs.NewLogs(copies, slog.LevelInfo)
	logs.Named("authorizer").Info("a")
	logs.Named("node").Warn("b")
	logs.Named("node").Error("c")
	for path, want := range map[string]int{"all": 3, "warnings": 2, "acls": 1, "stdout": 0} {
		if text, _ := os.ReadFile(path); bytes.Count(text, []byte("\n")) != want {
			t.Errorf("%s has %q, want %d lines", path, text, want)
		}
	}
}

func TestAnUnwritableLogFolderOnlyWarns(t *testing.T) {
	env := map[string]string{"LOG_DIR": filepath.Join(os.Args[0], "logs")}
	var console strings.Builder
	p := &process{out: &console, getenv: func(name string) string { return env[name] }}
	warnings, err := p.followScript(startscript.KafkaServerStart)
	fmt.Fprint(p.out, "a")
	if err != nil || len(warnings) != 1 || console.String() != "a" {
		t.Errorf(`followScript() = %q, %v, and the console has %q; want one warning, nil and "a"`,
			warnings, err, console.String())
	}
}

func TestKeepStartLines_OnlyInTheImage(t *testing.T) {
	for inImage, want := range map[string]bool{"1": true, "": false} {
		env := map[string]string{"KAFKA_LOG4J_ROOT_LOGLEVEL": "WARN", startscript.ContainerVariable: inImage}
		logs := obs.NewLogs(new(bytes.Buffer), slog.LevelWarn)
		keepStartLines(logs, func(name string) string { return env[name] })
		if got := logs.Named("node").Enabled(t.Context(), slog.LevelInfo); got != want {
			t.Errorf("with %v, INFO is logged: %v; want %v", env, got, want)
		}
	}
}
