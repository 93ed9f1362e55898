package obs

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
)

func TestLogs_HidePasswordsInURLs(t *testing.T) {
	const url = "http://me:hunter2@h"
	var out strings.Builder
	NewLogs(&out, slog.LevelInfo).Root().With("url", url).Info("calling "+url, "error", errors.New("no "+url))
	if strings.Count(out.String(), "http://[hidden]@h") != 3 {
		t.Error(out.String())
	}
}
