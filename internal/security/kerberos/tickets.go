package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/security/secretfile"
)

const (
	maxCachedTickets = 1024
	// ticketRefresh is how soon a client notices that a service has a new key.
	ticketRefresh = 5 * time.Minute
)

// Initiator authenticates to services with a keytab or kinit's ticket cache. It gets tickets when a
// connection needs one, so it has no renewal goroutine.
type Initiator struct {
	login
	ticketCache string // empty without useTicketCache

	mu      sync.Mutex
	tickets map[Name]credential
}

// credential is a ticket with its session key.
type credential struct {
	ticket           messages.Ticket
	key              types.EncryptionKey
	client           types.PrincipalName
	clientRealm      string
	expires, refresh time.Time
}

// NewInitiator checks the module's options. An empty configPath means KRB5_CONFIG or /etc/krb5.conf.
func NewInitiator(m jaas.Module, configPath string) (*Initiator, error) {
	l, err := newLogin(m, configPath)
	if err != nil {
		return nil, err
	}
	i := &Initiator{login: l, tickets: map[Name]credential{}}
	if m.Bool("useTicketCache") {
		standard := "/tmp/krb5cc_" + strconv.Itoa(os.Getuid())
		i.ticketCache = trimFileScheme(cmp.Or(m.Options["ticketCache"], os.Getenv("KRB5CCNAME"), standard))
	}
	if i.keytab == "" && i.ticketCache == "" {
		return nil, errors.New("Krb5LoginModule needs useKeyTab=true or useTicketCache=true")
	}
	return i, nil
}

// serviceTicket returns a cached ticket or a new one. While the KDC is down, it uses any unexpired one.
func (i *Initiator) serviceTicket(service Name) (credential, error) {
	i.mu.Lock()
	cached := i.tickets[service]
	i.mu.Unlock()
	if now := time.Now(); now.Before(cached.refresh) && now.Before(cached.expires) {
		return cached, nil
	}
	t, err := i.requestTicket(service)
	if err != nil {
		if t = cached; !time.Now().Before(t.expires) {
			return t, fmt.Errorf("getting a Kerberos ticket for %s: %w", service, err)
		}
	}
	t.refresh = time.Now().Add(ticketRefresh)
	i.mu.Lock()
	defer i.mu.Unlock()
	if len(i.tickets) >= maxCachedTickets {
		clear(i.tickets)
	}
	i.tickets[service] = t
	return t, nil
}

func (i *Initiator) requestTicket(service Name) (t credential, err error) {
	if i.ticketCache != "" {
		t, err = i.tgtFromCache()
	}
	if i.keytab != "" && (i.ticketCache == "" || err != nil) {
		t, err = i.tgtFromKeytab()
	}
	if err != nil {
		return t, err
	}
	kdc := client.NewWithKeytab(t.client.PrincipalNameString(), t.clientRealm, keytab.New(), i.config)
	defer kdc.Destroy()
	exchange := func(name, realm string) error {
		principal := types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, name)
		_, rep, err := kdc.TGSREQGenerateAndExchange(principal, realm, t.ticket, t.key, false)
		t.ticket, t.key, t.expires = rep.Ticket, rep.DecryptedEncPart.Key, rep.DecryptedEncPart.EndTime
		return err
	}
	realm := cmp.Or(
		service.Realm, i.config.ResolveRealm(service.Host), i.config.LibDefaults.DefaultRealm, t.clientRealm)
	if realm != t.clientRealm {
		if err := exchange("krbtgt/"+realm, t.clientRealm); err != nil {
			return t, err
		}
	}
	service.Realm = ""
	err = exchange(service.String(), realm)
	return t, err
}

func (i *Initiator) tgtFromKeytab() (t credential, err error) {
	kt, err := i.loadKeytab()
	if err != nil {
		return t, err
	}
	name, realm, _ := strings.Cut(i.principal, "@")
	kdc := client.NewWithKeytab(name, realm, kt, i.config, client.DisablePAFXFAST(true))
	defer kdc.Destroy()
	req, err := messages.NewASReqForTGT(realm, i.config, kdc.Credentials.CName())
	if err != nil {
		return t, err
	}
	// Ask only for types that the keytab has, since the reply is encrypted with one of them.
	var usable []int32
	for _, keyType := range req.ReqBody.EType {
		if _, _, err := kt.GetEncryptionKey(req.ReqBody.CName, realm, 0, keyType); err == nil {
			usable = append(usable, keyType)
		}
	}
	if req.ReqBody.EType = usable; len(usable) == 0 {
		return t, fmt.Errorf("keytab %s has no key of a type in default_tkt_enctypes", i.keytab)
	}
	rep, err := kdc.ASExchange(realm, req, 0)
	t = credential{ticket: rep.Ticket, key: rep.DecryptedEncPart.Key, client: rep.CName, clientRealm: rep.CRealm}
	return t, err
}

func (i *Initiator) tgtFromCache() (t credential, err error) {
	defer recoverMalformed(&err, "ticket cache "+i.ticketCache)
	data, err := secretfile.Read(i.ticketCache)
	if err != nil {
		return t, fmt.Errorf("no ticket cache file; run kinit: %w", err)
	}
	var cache credentials.CCache
	if cache.Unmarshal(data) != nil {
		return t, fmt.Errorf("ticket cache %s is malformed", i.ticketCache)
	}
	t.client, t.clientRealm = cache.GetClientPrincipalName(), cache.GetClientRealm()
	if owner := t.client.PrincipalNameString() + "@" + t.clientRealm; i.principal != "" && owner != i.principal {
		return t, fmt.Errorf("ticket cache %s belongs to %s, not %s", i.ticketCache, owner, i.principal)
	}
	entry, ok := cache.GetEntry(types.NewPrincipalName(nametype.KRB_NT_SRV_INST, "krbtgt/"+t.clientRealm))
	if !ok || time.Now().After(entry.EndTime) {
		return t, fmt.Errorf("ticket cache %s has no valid ticket; run kinit", i.ticketCache)
	}
	t.key = entry.Key
	err = t.ticket.Unmarshal(entry.Ticket)
	return t, err
}
