package startscript

import (
	"testing"
)

func TestUnreadScript(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, want := range map[string]string{
		"export SERVER_JVMFLAGS=-Da=1": "zookeeper-env.sh", "f=-Da=1\nJVMFLAGS+=$f": "zookeeper-env.sh",
		"# JVMFLAGS=-Da=1": "", "CLIENT_JVMFLAGS=-Da=1": "", "JVMFLAGS=-Xmx1g": "",
	} {
		writeFile(t, "zookeeper-env.sh", text)
		if got := IgnoredFlagsScript("zoo.cfg", func(string) string { return "" }); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
		if got := IgnoredFlagsScript("zoo.cfg", func(string) string { return "-Da=1" }); got != "" {
			t.Errorf("%q, after it was read: %q", text, got)
		}
	}
}

func TestJavaRemovesQuotesOnlyFromItsOwnVariables(t *testing.T) {
	env := map[string]string{"JAVA_TOOL_OPTIONS": `-Da="b" -Dc='d "e"'`, "JVMFLAGS": `-Df="g"`}
	const want = `-Da=b "-Dc=d "'"'"e"'"'"" -Df="g"`
	if got := read(t, ZKServer, env).Flags(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
