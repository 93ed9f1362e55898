package vfs

import (
	"errors"
	"io/fs"
	"sync/atomic"
	"syscall"
	"testing"
)

func TestCopyFileIsDurableAndNeverReplacesData(t *testing.T) {
	m := NewMem()
	if err := errors.Join(WriteFile(m, "/from", []byte("0123456789")), CopyFile(m, "/from", "/to", 4)); err != nil {
		t.Fatal(err)
	}
	if err := CopyFile(m, "/from", "/to", 0); !errors.Is(err, fs.ErrExist) {
		t.Errorf("CopyFile() onto data = %v, want %v", err, fs.ErrExist)
	}
	if err := errors.Join(CreateIfMissing(m, "/to"), m.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadFile(m.AfterPowerLoss(0), "/to"); string(got) != "456789" {
		t.Errorf("after a power loss, ReadFile() = %q, %v; want %q", got, err, "456789")
	}
}

func TestAFailedSyncIsNeverALackOfSpace(t *testing.T) {
	f, err := Create(NewMem(), "/f")
	if err != nil {
		t.Fatal(err)
	}
	if err := SyncFailure(f, nil); err != nil {
		t.Errorf("SyncFailure(nil) = %v, want nil", err)
	}
	if !LacksSpace(syscall.EDQUOT) {
		t.Error("LacksSpace(EDQUOT) = false, want true")
	}
	if err := SyncFailure(f, syscall.EDQUOT); !IsFull(err) || LacksSpace(err) {
		t.Errorf("%v: IsFull() = %v, LacksSpace() = %v; want true, false", err, IsFull(err), LacksSpace(err))
	}
}

func TestInParallelContinuesAfterErrors(t *testing.T) {
	var calls atomic.Int64
	err := InParallel(2, []error{syscall.EIO, nil, nil, syscall.EROFS, nil}, func(result error) error {
		calls.Add(1)
		return result
	})
	if calls.Load() != 5 || !errors.Is(err, syscall.EIO) || !errors.Is(err, syscall.EROFS) {
		t.Errorf("InParallel() = %v after %d calls; want both errors after 5", err, calls.Load())
	}
}
