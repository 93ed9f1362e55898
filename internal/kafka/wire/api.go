package wire

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/nullable"
)

// maxAPIKey is the largest API key of Kafka 4.4.
const maxAPIKey = 94

// keyApiVersions is the key of ApiVersions, which has two rules of its own. Its response header never has
// tagged fields, and a request of an unknown version is answered instead of closing the connection.
const keyApiVersions = 18

// API is one entry of a listener's Table: the handler of an API key, and the versions that it serves.
type API struct {
	Key, Min, Max int16 // the API key, and the lowest and highest version; see also OldClients
	// Access declares which clients may send the request. It is usually Public or a value from package
	// authorizer.
	Access Access
	// Serve handles one request on the connection's goroutine. See Request for how it answers.
	Serve func(*Request)
	// AdvertiseMin, if set, is the minimum version that ApiVersions reports instead of Min. librdkafka turns
	// features off unless it sees Produce v0 (KAFKA-18659), so that version is advertised even while it is
	// not served.
	AdvertiseMin *int16
	// MaxBody limits the size of the request body. If it is 0, Config.MaxBody applies.
	MaxBody int
	// ReuseRequest promises that Serve answers, or calls Request.Defer or Request.Park, before it returns: it
	// never hands the request to another goroutine. The connection then uses the same Request value for the next
	// request, which saves an allocation. Other APIs get a new Request each time, so that a mistaken second
	// answer cannot reach a later request.
	ReuseRequest bool
	// Pipelined requests are served while the replies to earlier ones are still deferred. See Request.Defer.
	Pipelined bool
}

// Access is the authorization that an API declares.
type Access interface {
	// Admit reports whether the request may reach its handler. If it returns false, it has answered the request.
	Admit(*Request) bool
}

// Public is the Access of an API that needs no permission.
const Public = public(0)

type public int

// Admit admits every request.
func (public) Admit(*Request) bool { return true }

// Access returns what the request's API declared.
func (r *Request) Access() Access { return r.api.Access }

// withAccessCheck returns a handler that calls serve only for the requests that access admits.
func withAccessCheck(access Access, serve func(*Request)) func(*Request) {
	return func(r *Request) {
		if access.Admit(r) {
			serve(r)
		}
	}
}

// defaultMaxBody limits bodies that are decoded into structures, which take more memory than their bytes.
// Only Produce, whose records are not decoded, accepts frames up to socket.request.max.bytes.
const defaultMaxBody = 16 << 20

// Table holds the APIs that a listener serves, indexed by API key.
type Table struct {
	apis         [maxAPIKey + 1]*API
	isController bool
	isFromNode   func(*Request) bool
	oldClients   OldClients // nil: no version below API.Min is served
	auditor      Auditor    // may be nil
}

// IdentifyNodes sets the function that recognizes requests from other nodes of the cluster. Those requests
// use shares of the memory budget that clients cannot use. The function runs for every request of an
// authenticated connection. It may look at the header and the connection, but not at the body, which may not
// have arrived.
func (t *Table) IdentifyNodes(isFromNode func(*Request) bool) *Table {
	t.isFromNode = isFromNode
	return t
}

// Auditor sees each request that Request.Decode has decoded, before the handler can change it. It returns
// nil, or a function that Request.Reply calls with the response, even if the client has gone by then.
type Auditor func(*Request, kmsg.Request) func(kmsg.Response)

// WithAuditor sets the table's Auditor.
func (t *Table) WithAuditor(a Auditor) *Table {
	t.auditor = a
	return t
}

// ForController marks t as the table of a controller listener. Its requests are exempt from quotas and never
// wait for reply memory. Its connections are never evicted when max.connections is reached, and
// Server.Suspend leaves them open.
func (t *Table) ForController() *Table {
	t.isController = true
	return t
}

// NewTable returns a table of the given APIs. It panics if a key is repeated or out of range, or if an API
// has no handler, no versions or no Access.
func NewTable(apis ...API) *Table {
	t := new(Table)
	for _, a := range apis {
		isNewKey := a.Key >= 0 && a.Key <= maxAPIKey && t.apis[a.Key] == nil
		if !isNewKey || a.Serve == nil || a.Min > a.Max {
			panic(fmt.Sprintf("wire: API %d is repeated or out of range, or has no handler or no versions", a.Key))
		}
		if a.Access == nil {
			panic(fmt.Sprintf("wire: API %d declares no Access", a.Key))
		}
		a.Serve = withAccessCheck(a.Access, a.Serve)
		t.apis[a.Key] = &a
	}
	return t
}

// find returns the API that serves a key and version, or nil. An old version also needs admitOldVersion.
func (t *Table) find(key, version int16) *API {
	if key < 0 || key > maxAPIKey {
		return nil
	}
	a := t.apis[key]
	if a == nil || version > a.Max {
		return nil
	}
	if version >= a.Min || (version >= 0 && t.hasOldVersions(key)) {
		return a
	}
	return nil
}

// unsupportedReason explains why a version of a valid key is not served.
func (t *Table) unsupportedReason(key, version int16) string {
	name, a := kmsg.NameForKey(key), t.apis[key]
	switch {
	case a == nil:
		return fmt.Sprintf("%s (API %d) is not supported on this listener", name, key)
	case version < a.Min:
		return fmt.Sprintf("%s v%d is not supported (oldest: v%d); upgrade the client", name, version, a.Min)
	}
	return fmt.Sprintf("%s v%d is not supported (newest: v%d)", name, version, a.Max)
}

// APIVersions returns the version ranges that ApiVersions reports for the table, ordered by API key.
func (t *Table) APIVersions() []kmsg.ApiVersionsResponseApiKey {
	rows := make([]kmsg.ApiVersionsResponseApiKey, 0, maxAPIKey+1)
	servesOld := t.servesOldVersions()
	for _, a := range t.apis {
		if a == nil {
			continue
		}
		row := a.versionRange()
		if servesOld && t.hasOldVersions(a.Key) {
			row.MinVersion = 0
		}
		rows = append(rows, row)
	}
	return rows
}

func (a *API) versionRange() kmsg.ApiVersionsResponseApiKey {
	row := kmsg.ApiVersionsResponseApiKey{ApiKey: a.Key, MinVersion: a.Min, MaxVersion: a.Max}
	row.MinVersion = nullable.ValueOr(a.AdvertiseMin, row.MinVersion)
	return row
}

// neverFlexible marks APIs that have no flexible version.
const neverFlexible = 127

// firstFlexibleVersion gives, by API key, the first version whose header has tagged fields. The keys above 60
// are flexible from version 0.
var firstFlexibleVersion = [maxAPIKey + 1]int8{
	0: 9, 1: 12, 2: 6, 3: 9, 4: 4, 5: 2, 6: 6, 7: 3, 8: 8, 9: 6, 10: 3, 11: 6, 12: 4, 13: 4, 14: 4, 15: 5,
	16: 3, 17: neverFlexible, 18: 3, 19: 5, 20: 4, 21: 2, 22: 2, 23: 4, 24: 3, 25: 3, 26: 3, 27: 1, 28: 3,
	29: 2, 30: 2, 31: 2, 32: 4, 33: 2, 34: 2, 35: 2, 36: 2, 37: 2, 38: 2, 39: 2, 40: 2, 41: 2, 42: 2,
	43: 2, 44: 1, 45: 0, 46: 0, 47: neverFlexible, 48: 1, 49: 1, 50: 0, 51: 0, 52: 0, 53: 1, 54: 1, 55: 0,
	56: 0, 57: 0, 58: 0, 59: 0, 60: 0,
}

// isFlexible reports whether the requests and responses of an API have tagged fields at the given version.
func isFlexible(key, version int16) bool { return version >= int16(firstFlexibleVersion[key]) }
