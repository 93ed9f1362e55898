package backupfile

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/format/appstate"
)

const (
	// Version is the version of the format that this release writes, and the newest that it reads.
	Version = 1
	// MaxManifestBytes bounds a manifest, both compressed and not. A partition takes about 200 bytes.
	MaxManifestBytes = 256 << 20
	// MaxPacks bounds the packs that one backup adds.
	MaxPacks = 100_000_000
)

var (
	// ErrDamaged is wrapped by the errors for bytes that are not what a backup has written.
	ErrDamaged = errors.New("damaged")
	// ErrNewerVersion is wrapped by the error for a manifest of a later format.
	ErrNewerVersion = errors.New("written by a newer release of Kalda")
)

// Manifest describes one backup. It depends on packs, but on no other manifest.
type Manifest struct {
	ID      ID        `json:"id"`
	Cluster string    `json:"cluster"`
	Time    time.Time `json:"time"` // when the backup began
	// Finished is a time by which the backup had read everything. Release 0.4.0 did not record it.
	Finished time.Time `json:"finished,omitzero"`
	// Increments are the backups whose packs hold the records, oldest first.
	Increments []Increment `json:"increments"`
	NewBytes   int64       `json:"newBytes"` // of the batches that this backup has added
	NextLog    LogID       `json:"nextLog"`
	Topics     []Topic     `json:"topics"` // sorted by name
	ACLs       []ACL       `json:"acls,omitempty"`
	// Applications holds quotas and groups' settings. Release 0.4.0 did not record them.
	Applications appstate.State `json:"applications,omitzero"`
	// Omissions say what the cluster did not reveal.
	Omissions []string `json:"omissions,omitempty"`
	// Cut says whether transactions restore whole.
	Cut Cut `json:"cut,omitempty"`
	// Partial marks the progress of an unfinished backup. It can be continued, but not restored.
	Partial bool `json:"partial,omitempty"`
	// Trimmed means that pruning has left only the topics of which this backup has the last copy.
	Trimmed bool `json:"trimmed,omitempty"`
	// AbsentPacks counts the packs of Increments that were gone, and were found not to be needed.
	AbsentPacks int `json:"absentPacks,omitempty"`
}

// Increment counts the packs that one backup has added.
type Increment struct {
	Backup ID  `json:"backup"`
	Packs  int `json:"packs"`
}

// LogID identifies one unbroken copy of a partition among the packs of a manifest's increments. A partition
// that is copied anew gets a new one.
type LogID uint64

// Topic is a topic in a backup.
type Topic struct {
	Name              string            `json:"name"`
	ID                string            `json:"id"`
	ReplicationFactor int16             `json:"replicationFactor"`
	SettingsKnown     bool              `json:"settingsKnown"`
	Overrides         map[string]string `json:"overrides,omitempty"`
	Inherited         map[string]string `json:"inherited,omitempty"`
	Partitions        []Partition       `json:"partitions"`
	// Unselected means that this backup has not read the topic, but holds it as an earlier one did.
	Unselected bool `json:"unselected,omitempty"`
	// Faults keep all its partitions from restoring whole.
	Faults []Fault `json:"faults,omitempty"`
}

// Partition says that the chunks of a log cover the offsets from Start up to, but not including, End.
type Partition struct {
	Log   LogID `json:"log"`
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// Resume is the reader's position. Only the next backup needs it.
	Resume json.RawMessage     `json:"resume,omitempty"`
	Groups map[string]Position `json:"groups,omitempty"`
	Stop   *Stop               `json:"stop,omitempty"`
	Undone Undone              `json:"undone,omitempty"`
	// ShareGroups holds start offsets. Release 0.4.0 did not record them.
	ShareGroups map[string]Position `json:"shareGroups,omitempty"`
	// FirstCopy means that no finished backup has read this log to its end.
	FirstCopy bool `json:"firstCopy,omitempty"`
	// Generation rises when the cluster has lost copied records, and gives their offsets to others.
	Generation int `json:"generation,omitempty"`
}

// AllGroups returns the positions of both kinds of groups. The caller must not change them.
func (p Partition) AllGroups() map[string]Position {
	if len(p.ShareGroups) == 0 {
		return p.Groups
	}
	all := maps.Clone(p.ShareGroups)
	maps.Copy(all, p.Groups)
	return all
}

// Position is a group's committed offset.
type Position struct {
	Offset   int64  `json:"offset"`
	Metadata []byte `json:"metadata,omitempty"`
}

// Stop says why a partition was not copied to its end.
type Stop struct {
	Cause   string `json:"cause"`
	Message string `json:"message"`
}

// ACL is an access rule, with the codes of Kafka's protocol.
type ACL struct {
	ResourceType int8   `json:"resourceType"`
	ResourceName string `json:"resourceName"`
	PatternType  int8   `json:"patternType"`
	Principal    string `json:"principal"`
	Host         string `json:"host"`
	Operation    int8   `json:"operation"`
	Permission   int8   `json:"permission"`
}

// Topic returns the topic of that name, or nil.
func (m *Manifest) Topic(name string) *Topic {
	i, found := slices.BinarySearchFunc(m.Topics, name, func(t Topic, name string) int {
		return strings.Compare(t.Name, name)
	})
	if !found {
		return nil
	}
	return &m.Topics[i]
}

func manifestHeader(body []byte) string {
	return fmt.Sprintf("kalda-backup %d %x", Version, sha256.Sum256(body))
}

// Encode returns the manifest's object. It refuses a manifest that DecodeManifest would refuse.
func (m *Manifest) Encode() ([]byte, error) {
	if err := m.validate(); err != nil {
		return nil, err
	}
	text, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	if len(text) > MaxManifestBytes {
		return nil, fmt.Errorf("the manifest exceeds %d bytes; divide the topics among several URLs", MaxManifestBytes)
	}
	var body bytes.Buffer
	w := gzip.NewWriter(&body)
	_, err = w.Write(text)
	if err := errors.Join(err, w.Close()); err != nil {
		return nil, err
	}
	return append([]byte(manifestHeader(body.Bytes())+"\n"), body.Bytes()...), nil
}

// DecodeManifest verifies and decodes a manifest. Its errors wrap ErrDamaged or ErrNewerVersion.
func DecodeManifest(object []byte) (*Manifest, error) {
	header, body, _ := bytes.Cut(object, []byte("\n"))
	var version int
	if _, err := fmt.Sscanf(string(header), "kalda-backup %d", &version); err == nil && version > Version {
		return nil, fmt.Errorf("%w: it has format version %d, and this release reads version %d",
			ErrNewerVersion, version, Version)
	}
	if string(header) != manifestHeader(body) {
		return nil, fmt.Errorf("%w: its checksum does not match", ErrDamaged)
	}
	text, err := gzip.NewReader(bytes.NewReader(body))
	m := new(Manifest)
	if err == nil {
		err = json.NewDecoder(io.LimitReader(text, MaxManifestBytes)).Decode(m)
	}
	if err == nil {
		err = m.validate()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return m, nil
}

func (m *Manifest) validate() error {
	var previous ID
	for _, increment := range m.Increments {
		if increment.Backup <= previous || increment.Packs < 1 || increment.Packs > MaxPacks {
			return fmt.Errorf("increment %q is invalid or out of order", increment.Backup)
		}
		previous = increment.Backup
	}
	logs := map[LogID]bool{}
	for i, t := range m.Topics {
		if len(t.Partitions) == 0 || i > 0 && t.Name <= m.Topics[i-1].Name {
			return fmt.Errorf("topic %q has no partitions or is out of order", t.Name)
		}
		for index, p := range t.Partitions {
			if logs[p.Log] || p.Log >= m.NextLog || p.Start < 0 || p.End < p.Start {
				return fmt.Errorf("partition %d of topic %q is invalid", index, t.Name)
			}
			logs[p.Log] = true
		}
	}
	return nil
}
