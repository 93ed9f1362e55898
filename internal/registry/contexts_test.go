//go:build long

package registry_test

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/registry/serde"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// decoder returns a decoder whose URL for the registry ends in base.
func (r rig) decoder(base string) *serde.Decoder {
	return serde.NewDecoder(client.InProcess(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		status, body, _ := strings.Cut(r.call(1, "GET "+base+req.URL.RequestURI()), " ")
		code, _ := strconv.Atoi(status)
		w.WriteHeader(code)
		w.Write([]byte(body))
	})))
}

// Both contexts have the same text under the same id and guid, but its reference means something else in each.
func TestRecordsDecodeWithTheirOwnContext(t *testing.T) {
	run(t, clustertest.Config{Combined: 1}, func(r rig) {
		add := func(context, subject, unit string) string {
			money := strconv.Quote(`{"type":"enum","name":"M","symbols":["` + unit + `"]}`)
			r.want(1, "POST /subjects/"+context+`money/versions {"schema":`+money+"}", "200")
			added := r.call(1, "POST /subjects/"+context+subject+`/versions {"schema":`+
				strconv.Quote(`{"type":"array","items":"M"}`)+`,"references":[{"name":"M","subject":"money","version":1}]}`)
			return regexp.MustCompile(`"id":2,"guid":"(.*?)"`).FindStringSubmatch(added)[1]
		}
		add("", "bill", "euro")
		guid, _ := schemalog.ParseGUID(add(":.eu:", "pay", "cent"))
		add(":.us:", "tip", "dime")
		byID, byGUID := "\x00\x00\x00\x00\x02", "\x01"+string(guid[:])
		for _, c := range []struct{ base, prefix, subject, want string }{
			{"", byID, "pay", "cent"},
			{"", byID, "bill", "euro"},
			{"", byGUID, "pay", "cent"},
			{"", byGUID, "bill", "euro"},
			{"", byGUID, "other", "euro"},
			{"/contexts/.us", byID, "pay", "dime"},
			{"/contexts/.us", byGUID, "", "dime"},
			{"/contexts/.empty", byGUID, "", "euro"},
		} {
			in := serde.Input{Data: []byte(c.prefix + "\x02\x00\x00"), Subject: c.subject}
			if got, _, err := r.decoder(c.base).Decode(r.t.Context(), nil, in); string(got) != `["`+c.want+`"]` {
				r.t.Errorf("%q: got %s, %v", c, got, err)
			}
		}
	})
}
