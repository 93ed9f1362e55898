package sidefile

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// LoadProperties reads dir's meta.properties. It returns fs.ErrNotExist if there is none.
func LoadProperties(fsys vfs.FS, dir string) (*logdir.Properties, error) {
	name := filepath.Join(dir, logdir.FileMetaProperties)
	b, err := vfs.ReadFile(fsys, name)
	if err != nil {
		return nil, err
	}
	p, err := logdir.DecodeProperties(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return p, nil
}

// SaveProperties writes dir's meta.properties durably.
func SaveProperties(fsys vfs.FS, dir string, p *logdir.Properties) error {
	return vfs.WriteFile(fsys, filepath.Join(dir, logdir.FileMetaProperties), p.Encode())
}

// HasProperties reports whether dir has a meta.properties, which means that it was formatted.
func HasProperties(fsys vfs.FS, dir string) (bool, error) {
	_, err := fsys.Stat(filepath.Join(dir, logdir.FileMetaProperties))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// LoadOffsets reads an offset checkpoint. A missing file counts as empty.
func LoadOffsets(fsys vfs.FS, name string) ([]logdir.PartitionOffset, error) {
	b, err := vfs.ReadFile(fsys, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	entries, err := logdir.DecodeOffsets(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return entries, nil
}

// SaveOffsets replaces an offset checkpoint durably. It sorts the entries.
func SaveOffsets(fsys vfs.FS, name string, entries []logdir.PartitionOffset) error {
	logdir.SortOffsets(entries)
	return vfs.WriteFile(fsys, name, logdir.EncodeOffsets(entries))
}

// LoadOffsetMap is like LoadOffsets, and returns a map.
func LoadOffsetMap(fsys vfs.FS, path string) (map[ident.TopicPartition]batch.Offset, error) {
	entries, err := LoadOffsets(fsys, path)
	if err != nil {
		return nil, err
	}
	m := make(map[ident.TopicPartition]batch.Offset, len(entries))
	for _, e := range entries {
		m[e.TopicPartition] = e.Offset
	}
	return m, nil
}

// ReadTopicID returns the topic id in a log's folder, or zero if it has none.
func ReadTopicID(fsys vfs.FS, path string) ([16]byte, error) {
	name := filepath.Join(path, logdir.FilePartitionMetadata)
	b, err := vfs.ReadFile(fsys, name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(b) == 0 { // A power loss can leave it empty.
		return [16]byte{}, nil
	}
	if err != nil {
		return [16]byte{}, err
	}
	id, err := logdir.DecodePartitionMetadata(b)
	if err != nil {
		return id, fmt.Errorf("%s: %w", name, err)
	}
	return id, nil
}

// UnusedDamagedName returns a .damaged name for file that does not exist yet, so that nothing from an earlier
// truncation, finished or not, is overwritten.
func UnusedDamagedName(fsys vfs.FS, file string) (string, error) {
	name := file + logdir.SuffixDamaged
	for n := 2; ; n++ {
		switch _, err := fsys.Stat(name); {
		case errors.Is(err, fs.ErrNotExist):
			return name, nil
		case err != nil:
			return "", err
		}
		name = fmt.Sprintf("%s%s.%d", file, logdir.SuffixDamaged, n)
	}
}
