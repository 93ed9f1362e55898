package schemaquery

import (
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/registry/client"
)

func answering(uri, reply string) *client.Client {
	return client.InProcess(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RequestURI() != uri {
			w.WriteHeader(http.StatusNotFound)
		}
		io.WriteString(w, reply)
	}))
}

func TestReferencesNameTheirContext(t *testing.T) {
	const reply = `{"subject":":.eu:pay","references":[{"subject":"money"},{"subject":":.:unit"}]}`
	r := Registry{client: answering("/subjects/:.eu:pay/versions/latest", reply)}
	found, err := r.Version(t.Context(), ":.eu:pay", client.Latest)
	if err != nil || found.References[0].Subject != ":.eu:money" || found.References[1].Subject != ":.:unit" {
		t.Errorf("got %v, %v", found, err)
	}
}

func TestAnIDIsAuthorizedInTheContextOfItsSubject(t *testing.T) {
	r := Registry{
		client:     answering("/schemas/ids/1/subjects?deleted=true&subject=pay", `[]`),
		restricted: new(authorizer.Session),
	}
	if _, err := r.ByID(t.Context(), 1, "pay"); !errors.Is(err, errDenied) {
		t.Errorf("got %v", err)
	}
}
