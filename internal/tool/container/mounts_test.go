//go:build unix

package container

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestWarnsAboutDataThatWouldVanish(t *testing.T) {
	line := func(source, point, kind string) string {
		return fmt.Sprintf("7 1 8:1 %s %s rw - %s /dev/sda1 rw\n", source, point, kind)
	}
	anonymous := line("/volumes/"+strings.Repeat("0f", 32)+"/_data", `/my\040kafka/data`, "ext4")
	parent := line("/volumes/mine/_data", `/my\040kafka`, "ext4")
	link := t.TempDir() + "/link"
	if err := os.Symlink("/dev", link); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ dir, mounts, want string }{
		{"/my kafka/data", "", "is on no volume"},
		{"/my kafka2", parent, "is on no volume"},
		{"/my kafka/data", parent, ""},
		{"/my kafka/data/1", anonymous, "is on an anonymous volume"},
		{"/my kafka/data", parent + anonymous, "is NOT on the volume mounted at /my kafka,"},
		{"/my kafka/data", anonymous + line("/mine", `/my\040kafka/data`, "xfs"), ""},
		{"/d", line("/pods/1/volumes/kubernetes.io~empty-dir/data", "/d", "ext4"), "emptyDir"},
		{link + "/new", line("/", "/dev", "tmpfs"), "tmpfs"},
	} {
		var out strings.Builder
		e := &environment{warnings: &out, mounts: parseMounts(line("/", "/", "overlay") + c.mounts)}
		e.warnIfEphemeral(c.dir, c.dir)
		if got := out.String(); !strings.Contains(got, c.want) || strings.Count(got, "\n") != min(len(c.want), 1) {
			t.Errorf("%+v: warnIfEphemeral() wrote %q; want one line with %q, or none if that is empty",
				c, got, c.want)
		}
	}
}

func TestAdviceOnAccessNamesTheOwner(t *testing.T) {
	dir := t.TempDir()
	got := adviceOnAccess("the log cannot be read: open " + dir + "/hidden/0.log: permission denied. Restore it.")
	if !strings.Contains(got, fmt.Sprintf("%s belongs to %d:", dir, os.Getuid())) {
		t.Error(got)
	}
}
