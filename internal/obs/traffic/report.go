package traffic

import (
	"cmp"
	"regexp"
	"slices"
	"sync"

	"github.com/kalda/kalda/internal/obs"
)

const (
	// MaxRows bounds the clients, and the partitions, in one broker's Report.
	MaxRows = 5000
	// maxNames bounds the software names, and the errors, of one client.
	maxNames = 3
)

// NotLoggedIn is the user of a connection whose SASL login is incomplete or has failed.
const NotLoggedIn = "(not logged in)"

// Question asks a broker for a Report. That always has the topics.
type Question struct {
	Clients    bool   `json:"clients,omitempty"`
	Partitions bool   `json:"partitions,omitempty"`
	User       string `json:"user,omitempty"`  // selects clients
	Topic      string `json:"topic,omitempty"` // selects a topic and its partitions
	Order      Order  `json:"order,omitempty"` // decides which rows are kept if there are too many
	// History asks for the past of Topic. Brokers before 0.6.0 ignore it.
	History bool `json:"history,omitempty"`
}

// Report is the recent traffic of one broker or of several. It leaves out idle topics and partitions. Its
// JSON is both what brokers send and what `kalda clients --json` prints.
type Report struct {
	Clients    []Client    `json:"clients"`
	Topics     []Topic     `json:"topics"`
	Partitions []Partition `json:"partitions"`
	Truncated  bool        `json:"truncated"` // a broker had more than MaxRows clients or partitions
	// Histories has one entry for each broker that has answered Question.History.
	Histories []History `json:"histories,omitempty"`
}

// Identity is what the connections of one client have in common.
type Identity struct {
	User     string `json:"user"`
	ClientID string `json:"client_id"`
	Host     string `json:"host"`
}

func (i Identity) clipped() Identity { return Identity{obs.Clip(i.User), obs.Clip(i.ClientID), i.Host} }

// Client is the traffic of one Identity. Its bytes are those of whole requests and replies.
type Client struct {
	Identity
	Software     []string `json:"software"`
	Connections  int      `json:"connections"`
	Requests     float64  `json:"requests_per_second"`
	BytesIn      float64  `json:"bytes_in_per_second"`
	BytesOut     float64  `json:"bytes_out_per_second"`
	Errors       float64  `json:"errors_per_second"`
	RecentErrors []string `json:"recent_errors"`
	ThrottleMs   int64    `json:"throttle_ms"` // the longest of its connections' latest delays
	// IsNode marks the connections that a node makes, as for health checks, the schema registry and the console.
	IsNode bool `json:"is_node"`
}

var nodeClientID = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(kalda-(\d+|console|health|schema-registry)|(broker|controller)-\d+-[a-z].*)$`)
})

// ClaimsToBeNode reports whether the client introduces itself as a node does, which anybody can. A node names
// its software only on the connections on which it checks the peer's id.
func (c *Client) ClaimsToBeNode() bool {
	if len(c.Software) > 0 {
		return slices.Equal(c.Software, []string{"kalda peer"})
	}
	return nodeClientID().MatchString(c.ClientID)
}

// Rates is what clients write to a topic or a partition, and read from it. Its bytes are those of batches.
type Rates struct {
	RecordsIn float64 `json:"records_in_per_second"`
	BytesIn   float64 `json:"bytes_in_per_second"`
	BytesOut  float64 `json:"bytes_out_per_second"`
}

// Plus returns the sum of two Rates.
func (r Rates) Plus(other Rates) Rates {
	return Rates{r.RecordsIn + other.RecordsIn, r.BytesIn + other.BytesIn, r.BytesOut + other.BytesOut}
}

// Topic is the traffic of all partitions of a topic.
type Topic struct {
	Topic string `json:"topic"`
	Rates
}

// Partition is the traffic of a partition on one broker.
type Partition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Broker    int32  `json:"broker"`
	Rates
}

// clientSums adds up clients by their Identity.
type clientSums map[Identity]*Client

func (s clientSums) add(c Client) {
	sum := s[c.Identity]
	if sum == nil {
		sum = &Client{Identity: c.Identity, Software: []string{}, RecentErrors: []string{}}
		s[c.Identity] = sum
	}
	sum.Software = addNames(sum.Software, c.Software)
	sum.Connections += c.Connections
	sum.Requests += c.Requests
	sum.BytesIn += c.BytesIn
	sum.BytesOut += c.BytesOut
	sum.Errors += c.Errors
	sum.RecentErrors = addNames(sum.RecentErrors, c.RecentErrors)
	sum.ThrottleMs = max(sum.ThrottleMs, c.ThrottleMs)
	sum.IsNode = sum.IsNode || c.IsNode
}

func (s clientSums) list() []Client {
	clients := make([]Client, 0, len(s))
	for _, c := range s {
		clients = append(clients, *c)
	}
	return clients
}

func addNames(names, more []string) []string {
	names = append(names, more...)
	slices.Sort(names)
	return first(slices.Compact(names), maxNames)
}

func first[T any](list []T, n int) []T { return list[:min(len(list), n)] }

// Merge adds up the reports of several brokers. The result is not sorted, and none of its lists is nil.
func Merge(reports ...Report) Report {
	merged := Report{Topics: []Topic{}, Partitions: []Partition{}}
	clients, topics := clientSums{}, map[string]Rates{}
	for _, r := range reports {
		for _, c := range r.Clients {
			clients.add(c)
		}
		for _, t := range r.Topics {
			topics[t.Topic] = topics[t.Topic].Plus(t.Rates)
		}
		merged.Partitions = append(merged.Partitions, r.Partitions...)
		merged.Histories = append(merged.Histories, r.Histories...)
		merged.Truncated = merged.Truncated || r.Truncated
	}
	merged.Clients = clients.list()
	for name, rates := range topics {
		merged.Topics = append(merged.Topics, Topic{name, rates})
	}
	return merged
}

// Order is one of Orders. Any other value sorts by bytes, as do topics and partitions for the figures that
// only clients have.
type Order string

// Orders names the figures by which a Report can be sorted.
var Orders = []Order{"bytes", "in", "out", "requests", "errors", "throttle", "connections"}

// Of returns the figure of a client.
func (o Order) Of(c Client) float64 {
	switch o {
	case "requests":
		return c.Requests
	case "errors":
		return c.Errors
	case "throttle":
		return float64(c.ThrottleMs)
	case "connections":
		return float64(c.Connections)
	}
	return o.ofRates(Rates{BytesIn: c.BytesIn, BytesOut: c.BytesOut})
}

func (o Order) ofRates(r Rates) float64 {
	switch o {
	case "in":
		return r.BytesIn
	case "out":
		return r.BytesOut
	}
	return r.BytesIn + r.BytesOut
}

// Sort puts the largest figures first.
func (r *Report) Sort(o Order) {
	slices.SortFunc(r.Clients, func(a, b Client) int {
		return cmp.Or(cmp.Compare(o.Of(b), o.Of(a)), cmp.Compare(b.BytesIn+b.BytesOut, a.BytesIn+a.BytesOut),
			cmp.Compare(a.User, b.User), cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Host, b.Host))
	})
	slices.SortFunc(r.Topics, func(a, b Topic) int {
		return cmp.Or(cmp.Compare(o.ofRates(b.Rates), o.ofRates(a.Rates)), cmp.Compare(a.Topic, b.Topic))
	})
	slices.SortFunc(r.Partitions, func(a, b Partition) int {
		return cmp.Or(cmp.Compare(o.ofRates(b.Rates), o.ofRates(a.Rates)),
			cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Broker, b.Broker))
	})
}

// Truncate applies MaxRows to a sorted Report.
func (r *Report) Truncate() {
	r.Truncated = len(r.Clients) > MaxRows || len(r.Partitions) > MaxRows
	r.Clients, r.Partitions = first(r.Clients, MaxRows), first(r.Partitions, MaxRows)
}

// RemoveQuietNodes removes the clients with IsNode, and returns their number. It keeps those that are busy,
// throttled or failing: that is worth knowing of a node, and without ACLs any client can pose as one.
func (r *Report) RemoveQuietNodes() int {
	const busyRequests, busyBytes = 100, 100 << 10 // per second
	before := len(r.Clients)
	r.Clients = slices.DeleteFunc(r.Clients, func(c Client) bool {
		isBusy := c.Requests >= busyRequests || c.BytesIn+c.BytesOut >= busyBytes
		return c.IsNode && !isBusy && c.ThrottleMs == 0 && c.Errors < 1
	})
	return before - len(r.Clients)
}

// Top returns the first n rows of each list.
func (r *Report) Top(n int) Report {
	return Report{first(r.Clients, n), first(r.Topics, n), first(r.Partitions, n), r.Truncated, nil}
}
