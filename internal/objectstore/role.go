package objectstore

import (
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// roleRetry is the pause after a failed refresh. It far exceeds roleTimeout, since requests wait during one.
const roleRetry = time.Minute

// roleProvider keeps a role's credentials until they expire. The library refreshes them after four fifths of
// their life, and would fail every request from then on while the issuer is down. credentials.Credentials
// serializes the calls.
type roleProvider struct {
	issuer  credentials.Provider
	last    credentials.Value
	retryAt time.Time // zero unless the last refresh has failed
}

func (p *roleProvider) backsOff() bool {
	now := time.Now()
	return now.Before(p.retryAt) && now.Before(p.last.Expiration)
}

func (p *roleProvider) IsExpired() bool { return !p.backsOff() && p.issuer.IsExpired() }

func (p *roleProvider) Retrieve() (credentials.Value, error) { return p.RetrieveWithCredContext(nil) }

func (p *roleProvider) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	value, err := p.issuer.RetrieveWithCredContext(c)
	switch {
	case err == nil:
		p.last, p.retryAt = value, time.Time{}
	case time.Now().Before(p.last.Expiration):
		p.retryAt = time.Now().Add(roleRetry)
	default:
		return value, err
	}
	return p.last, nil
}
