package zkbroker

import (
	"context"
	"path"
	"strconv"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
)

// StoreOffsets implements broker.ConsumerZnodes.
func (m *Member) StoreOffsets(groupID string, offsets []group.CommitOffset) []kerr.Code {
	ctx, cancel := context.WithTimeout(m.requests.ctx, m.cfg.Node.Duration(setting.RequestTimeoutMs))
	defer cancel()
	codes := make([]kerr.Code, len(offsets))
	for i, o := range offsets {
		at := znode.ConsumerOffsetPath(groupID, o.Topic, o.Partition)
		codes[i] = offsetCode(m.put(ctx, at, strconv.AppendInt(nil, o.Offset, 10)))
	}
	return codes
}

// put sets a znode's data, and creates it and its parents if need be.
func (m *Member) put(ctx context.Context, at string, data []byte) error {
	for {
		if _, err := m.store().Set(ctx, at, data, zkclient.AnyVersion); zkclient.CodeOf(err) != jute.NoNode {
			return err
		}
		err := m.store().EnsurePath(ctx, path.Dir(at), m.ACL(at))
		if err == nil {
			_, err = m.store().Create(ctx, m.newNode(at, data))
		}
		if !isConflict(err) {
			return err
		}
	}
}

// LoadOffsets implements broker.ConsumerZnodes.
func (m *Member) LoadOffsets(groupID string, partitions []ident.TopicPartition) []group.FetchedOffset {
	ctx, cancel := context.WithTimeout(m.requests.ctx, m.cfg.Node.Duration(setting.RequestTimeoutMs))
	defer cancel()
	synced := m.store().sync(ctx) // The offset may have been committed through another broker.
	offsets := make([]group.FetchedOffset, len(partitions))
	for i, p := range partitions {
		offset, err := int64(-1), synced
		if err == nil {
			offset, err = m.loadOffset(ctx, znode.ConsumerOffsetPath(groupID, p.Topic, p.Partition))
		}
		offsets[i].Offset, offsets[i].Code = offset, offsetCode(err)
	}
	return offsets
}

func (m *Member) loadOffset(ctx context.Context, at string) (int64, error) {
	data, _, err := m.store().Get(ctx, at, false)
	if err != nil {
		return -1, err
	}
	offset, err := strconv.ParseInt(string(data), 10, 64)
	if err != nil {
		m.cfg.Session.Log.Warn("the znode of a consumer's committed offset does not hold a number", "path", at)
		return -1, err
	}
	return offset, nil
}

// offsetCode follows Apache Kafka in reporting an offset that was never committed as an unknown partition.
func offsetCode(err error) kerr.Code {
	switch code := zkclient.CodeOf(err); {
	case err == nil:
		return kerr.None
	case code == jute.NoNode:
		return kerr.UnknownTopicOrPartition
	case code == jute.BadArguments:
		return kerr.InvalidGroupID
	case isTransient(err):
		return kerr.RequestTimedOut
	}
	return kerr.UnknownServerError
}
