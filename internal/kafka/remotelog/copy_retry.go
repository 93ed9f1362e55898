package remotelog

import (
	"bytes"
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/format/tiering"
)

// admitRetry fails unless another attempt of an upload is worth its cost. An attempt reads the whole segment
// several times before it sends anything, so an outage would otherwise keep the disks busy.
//
// The manifest serves as a probe of the store. It is small, a late write of it changes nothing, and it is
// deleted with the copy.
func (t *Tier) admitRetry(c *catalog, r *replica, u *upload) error {
	if u.manifest == nil {
		return nil
	}
	if c.segment(u.ID) == nil {
		if err := t.record(c, tiering.CopyStarted, &u.Segment); err != nil {
			return err
		}
	}
	if err := t.put(r, u, tiering.SuffixManifest, bytes.NewReader(u.manifest)); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.retries.Admit(time.Now(), u.failures, u.Size) {
		return fmt.Errorf("waiting after %d failed attempts: %w", u.failures, u.failure)
	}
	return nil
}

// noteAttempt records the outcome of writing an upload's objects.
func (t *Tier) noteAttempt(u *upload, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		t.retries.OnSuccess(u.failures)
		return
	}
	u.failures++
	u.failure = err
	t.retries.OnFailure(time.Now(), u.failures, u.Size)
}
