package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/format/redact"
	"github.com/kalda/kalda/internal/kafka/authn"
)

const (
	// restartCheckWait is how long a report waits for the check. After that, it uses the previous result.
	restartCheckWait    = 200 * time.Millisecond
	restartCheckTimeout = 10 * time.Second
	restartCheckPause   = time.Second
)

// restartCheck holds the reasons why the node's files would not start it again.
type restartCheck struct {
	busy                atomic.Bool
	fileErr, secretsErr atomic.Pointer[error]
}

// reportRestart reads the files on another goroutine, because their disk may hang.
func (n *Node) reportRestart(r *health.Report) {
	check := &n.vitals.restart
	if !check.busy.Swap(true) {
		done := make(chan struct{})
		go func() {
			check.fileErr.Store(new(n.checkEditedFile()))
			close(done)
			clock.Sleep(n.running.Done(), restartCheckPause)
			check.busy.Store(false)
		}()
		clock.Sleep(done, restartCheckWait)
	}
	for _, err := range []*error{check.fileErr.Load(), check.secretsErr.Load()} {
		if err != nil && *err != nil {
			r.RestartProblems = append(r.RestartProblems, redact.URLs((*err).Error()))
		}
	}
}

// checkEditedFile takes the steps of a start that change nothing, if the configuration file has changed.
func (n *Node) checkEditedFile() error {
	next, err := n.cfg.Reread()
	if err != nil || next == n.cfg {
		return err
	}
	if err := n.checkNextIdentity(next); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(n.running, restartCheckTimeout)
	defer cancel()
	security, err := authn.NewNode(ctx, n.securityConfig(next, slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	return n.security.CheckSuccessor(security)
}

func (n *Node) checkNextIdentity(next *config.Server) error {
	if next.NodeID >= 0 && next.NodeID != n.cfg.NodeID {
		return fmt.Errorf("%s sets node.id=%d, but the data belongs to node %d", next.Path, next.NodeID, n.cfg.NodeID)
	}
	if next.ZooKeeper != nil || next.MetadataLogDir == n.cfg.MetadataLogDir {
		return nil
	}
	_, err := sidefile.LoadProperties(n.fs, next.MetadataLogDir)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s puts the metadata in %s, which is not formatted", next.Path, next.MetadataLogDir)
	}
	return err
}
