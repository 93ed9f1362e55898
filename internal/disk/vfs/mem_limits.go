package vfs

import "github.com/kalda/kalda/internal/platform"

// Usage is an amount of space in a Mem. Files take whole blocks, and each file and directory takes an inode.
type Usage struct{ Bytes, Inodes int64 }

// SetLimit makes operations that would exceed limit fail as on a full disk. A zero field means no limit.
func (m *Mem) SetLimit(limit Usage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.limit = limit
}

// Usage returns the space in use. Deleted files that are still open do not count.
func (m *Mem) Usage() Usage {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.root.usage()
}

// Space implements FS. It is unknown without a limit on bytes.
func (m *Mem) Space(string) (total, usable int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.limit.Bytes == 0 {
		return -1, -1
	}
	return m.limit.Bytes, max(m.limit.Bytes-m.root.usage().Bytes, 0) / BlockSize * BlockSize
}

func (n *node) usage() Usage {
	u := Usage{Bytes: wholeBlocks(int64(len(n.data))), Inodes: 1}
	for _, child := range n.entries {
		c := child.usage()
		u.Bytes, u.Inodes = u.Bytes+c.Bytes, u.Inodes+c.Inodes
	}
	return u
}

func wholeBlocks(size int64) int64 { return (size + BlockSize - 1) / BlockSize * BlockSize }

// checkInode fails if no further file or directory can be created.
func (m *Mem) checkInode(op, name string) error {
	if m.limit.Inodes > 0 && m.root.usage().Inodes >= m.limit.Inodes {
		return pathError(op, name, platform.ErrNoSpace)
	}
	return nil
}

// bytesThatFit returns how many of size bytes can be written to a file at a position.
func (m *Mem) bytesThatFit(n *node, at int64, size int) int {
	if m.limit.Bytes == 0 {
		return size
	}
	end := wholeBlocks(int64(len(n.data))) + max(m.limit.Bytes-m.root.usage().Bytes, 0)/BlockSize*BlockSize
	return int(min(max(end-at, 0), int64(size)))
}
