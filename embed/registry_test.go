package embed_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kalda/kalda/embed"
)

func TestSchemaRegistry(t *testing.T) {
	c, err := embed.StartKafka(t.Context(), embed.Nodes(3), embed.SchemaRegistry())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	defer http.DefaultClient.CloseIdleConnections()
	for i, path := range []string{"/subjects/a/versions", "/subjects/a", "/subjects/a"} {
		resp, err := http.Post(c.SchemaRegistryURLs()[i]+path, "application/json", strings.NewReader(`{"schema":"\"int\""}`))
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("node %d: %v, %v", i+1, resp, err)
		}
		resp.Body.Close()
	}
}
