package quota

import (
	"slices"

	"github.com/kalda/kalda/internal/core/sortedmap"
	"github.com/kalda/kalda/internal/format/record"
)

// Kind is the resource that a quota limits.
type Kind uint8

// The kinds of quotas.
const (
	Produce     Kind = iota // bytes a second of Produce requests
	Fetch                   // bytes a second of Fetch replies to consumers
	Request                 // percent of one thread's time
	Mutation                // partitions created and deleted a second
	Connections             // connections a second from one address
	numKinds
)

// Keys are the configuration keys of the kinds, as clients name them.
var Keys = [numKinds]string{
	Produce: "producer_byte_rate", Fetch: "consumer_byte_rate", Request: "request_percentage",
	Mutation: "controller_mutation_rate", Connections: "connection_creation_rate",
}

// Part is one component of the entity that a quota applies to.
type Part struct {
	Type string  // user, client-id or ip
	Name *string // nil for the default entity
}

// The types of parts.
const (
	User     = "user"
	ClientID = "client-id"
	IP       = "ip"
)

// Account identifies the clients that share one quota. An empty field stands for any user, or any client id.
type Account struct{ User, Client string }

// Limits is a set of quotas. The zero value and a nil pointer have none. Any number of goroutines may read a
// Limits while one changes a Clone of it.
type Limits struct{ kinds [numKinds]kindLimits }

// kindLimits holds the quotas of one Kind, by the user of their entity. A user without quotas has no entry,
// or nil. The quotas of Connections are in noUser, with addresses in the place of client ids.
type kindLimits struct {
	users               sortedmap.Map[*userLimits]
	defaultUser, noUser *userLimits
}

// userLimits holds the quotas of one user, by the client id of their entity. Clones of a Limits share it, so
// it is never changed.
type userLimits struct {
	clients                 sortedmap.Map[float64]
	defaultClient, noClient *float64
}

// Clone returns a copy in constant time.
func (l *Limits) Clone() *Limits {
	clone := *l
	for kind := range l.kinds {
		clone.kinds[kind].users = *l.kinds[kind].users.Copy()
	}
	return &clone
}

// Apply sets or removes the quota of a metadata record. It ignores unknown quotas.
func (l *Limits) Apply(r *record.ClientQuota) {
	parts := make([]Part, len(r.Entity))
	for i, e := range r.Entity {
		parts[i] = Part{Type: e.Type, Name: e.Name}
	}
	if r.Remove {
		l.update(parts, r.Name, nil)
	} else {
		l.Set(parts, r.Name, r.Value)
	}
}

// Set adds one quota. It reports false if the key or the entity is not valid.
func (l *Limits) Set(parts []Part, key string, value float64) bool {
	return l.update(parts, key, &value)
}

// update is like Set, and removes the quota if value is nil.
func (l *Limits) update(parts []Part, key string, value *float64) bool {
	kind := slices.Index(Keys[:], key)
	if kind < 0 || len(parts) == 0 {
		return false
	}
	isForAddress := Kind(kind) == Connections
	var user, client *Part
	for _, p := range parts {
		switch {
		case isForAddress && p.Type == IP && len(parts) == 1, !isForAddress && p.Type == ClientID:
			client = &p
		case !isForAddress && p.Type == User:
			user = &p
		default:
			return false
		}
	}
	k := &l.kinds[kind]
	switch {
	case user == nil:
		k.noUser = k.noUser.with(client, value)
	case user.Name == nil:
		k.defaultUser = k.defaultUser.with(client, value)
	default:
		old, _ := k.users.Get(*user.Name)
		if next := old.with(client, value); next != nil {
			k.users.Set(*user.Name, next)
		} else {
			k.users.Delete(*user.Name)
		}
	}
	return true
}

// with returns a copy of u in which client has the quota value, or none if value is nil. A nil client selects
// the quota of the user alone. The result is nil if it has no quotas.
func (u *userLimits) with(client *Part, value *float64) *userLimits {
	next := new(userLimits)
	if u != nil {
		*next = userLimits{*u.clients.Copy(), u.defaultClient, u.noClient}
	}
	switch {
	case client == nil:
		next.noClient = value
	case client.Name == nil:
		next.defaultClient = value
	case value == nil:
		next.clients.Delete(*client.Name)
	default:
		next.clients.Set(*client.Name, *value)
	}
	if next.clients.Len() == 0 && next.defaultClient == nil && next.noClient == nil {
		return nil
	}
	return next
}

// ofClient returns the quota of a client id, or else that of the default client id. u may be nil.
func (u *userLimits) ofClient(client string) (limit float64, ok bool) {
	if u == nil {
		return 0, false
	}
	limit, ok = u.clients.Get(client)
	if !ok && u.defaultClient != nil {
		return *u.defaultClient, true
	}
	return limit, ok
}

// IsEmpty reports whether no quota is set.
func (l *Limits) IsEmpty() bool {
	for kind := range numKinds {
		if l.HasKind(kind) {
			return false
		}
	}
	return true
}

// HasKind reports whether any quota of a kind is set.
func (l *Limits) HasKind(kind Kind) bool {
	if l == nil {
		return false
	}
	k := &l.kinds[kind]
	return k.defaultUser != nil || k.noUser != nil || k.users.Len() > 0
}

// Find returns the quota for a user and client id, and the account that their usage is charged to. ok is
// false if no quota applies. The first of these that is set applies: the user with the client id, the user
// with the default client id, the user alone; the same three for the default user; the client id alone; the
// default client id.
func (l *Limits) Find(kind Kind, user, client string) (limit float64, account Account, ok bool) {
	if l == nil {
		return 0, Account{}, false
	}
	k := &l.kinds[kind]
	named, _ := k.users.Get(user)
	for _, u := range [...]*userLimits{named, k.defaultUser} {
		if limit, ok := u.ofClient(client); ok {
			return limit, Account{user, client}, true
		}
		if u != nil && u.noClient != nil {
			return *u.noClient, Account{User: user}, true
		}
	}
	if limit, ok := k.noUser.ofClient(client); ok {
		return limit, Account{Client: client}, true
	}
	return 0, Account{}, false
}

// ConnectionRate returns the limit on new connections a second from an address.
func (l *Limits) ConnectionRate(ip string) (limit float64, ok bool) {
	if l == nil {
		return 0, false
	}
	return l.kinds[Connections].noUser.ofClient(ip)
}
