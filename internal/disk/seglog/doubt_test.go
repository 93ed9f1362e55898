package seglog_test

import (
	"maps"
	"testing"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
)

func TestDoubtsSurviveAPowerLoss(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	check := func(err error, want seglog.Doubts, wantAll bool) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		if got, all, err := seglog.LoadDoubts(disk, "/"); err != nil || all != wantAll || !maps.Equal(got, want) {
			t.Errorf("LoadDoubts() = %v, %t, %v; want %v, %t", got, all, err, want, wantAll)
		}
	}
	check(seglog.SaveDoubts(disk, "/", nil), nil, false)
	doubts := seglog.Doubts{{Topic: "t", Partition: 1}: 3, {Topic: "u"}: 2}
	err := seglog.SaveDoubts(disk, "/", doubts)
	disk = disk.AfterPowerLoss(0)
	check(err, doubts, false)
	err = seglog.MarkAllInDoubt(disk, "/")
	disk = disk.AfterPowerLoss(0)
	check(err, nil, true)
	check(vfs.WriteFile(disk, "/.kalda_doubt", []byte("7\nunknown\n")), nil, true)
	err = seglog.SaveDoubts(disk, "/", nil)
	disk = disk.AfterPowerLoss(0)
	check(err, nil, false)
}
