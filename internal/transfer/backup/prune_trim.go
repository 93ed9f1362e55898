package backup

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/format/backupfile"
)

// maxNamedTopics bounds the names in one message.
const maxNamedTopics = 10

// keepLastCopies keeps an expired backup, without the topics that later backups replace.
func (p *pruning) keepLastCopies(ctx context.Context, m *backupfile.Manifest, worth backup.Worth) {
	p.repo.noticef("backup %s stays, because %s", m.ID, explainWorth(worth))
	kept := worth.Trim(m)
	needsRevision := kept != m || len(p.manifests[m.ID]) > 1
	if needsRevision && !p.DryRun {
		// The prune goes on after an error, since the store may be full.
		if err := p.replaceManifest(ctx, kept); err != nil {
			p.repo.problemf("backup %s keeps its other topics until the next prune: %v", m.ID, err)
			kept = m
		}
	}
	p.needs.KeepAlone(kept)
	p.Kept++
}

// replaceManifest deletes a revision only once a higher one is durable, as rewrite does for a pack.
func (p *pruning) replaceManifest(ctx context.Context, m *backupfile.Manifest) error {
	object, err := m.Encode()
	if err != nil {
		return err
	}
	old := p.manifests.keysOf(m.ID)
	key := backupfile.ManifestKey{Backup: m.ID, Revision: old[len(old)-1].Revision + 1, Random: rand.Uint32()}
	if err := p.repo.put(ctx, key.String(), object); err != nil {
		return err
	}
	return deleteAll(ctx, p.repo, old)
}

func explainWorth(w backup.Worth) string {
	if w.LastWhole {
		return "it is the last whole one"
	}
	names := strings.Join(w.Topics[:min(len(w.Topics), maxNamedTopics)], ",")
	if more := len(w.Topics) - maxNamedTopics; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return "it has the last copy of topics, or of their settings or ACLs. To give that up, add --forget-topics " + names
}
