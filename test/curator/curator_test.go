//go:build processes

package curator

import (
	"archive/zip"
	"cmp"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// The outcomes that RunTests.java prints. Any other is a failure.
const (
	passed   = "SUCCESSFUL"
	disabled = "DISABLED" // by Curator's authors
)

const (
	classLimit = 20 * time.Minute

	// Each class has its own ports, below the ephemeral range.
	firstClassPort = 20000
	portsPerClass  = 100
)

// TestCurator runs the tests that Curator publishes for its framework and its recipes, one JVM for each class. Their
// servers are Kalda's processes; with -node apache they are Apache's, inside the JVM, as Curator has them.
func TestCurator(t *testing.T) {
	e, classes := suite.New(t), t.TempDir()
	libs, errJars := e.Jars("curator-tests")
	sources, err := filepath.Glob("java/*.java")
	selected, errPattern := selectedClasses()
	suite.Must(t, errJars, err, errPattern)
	if *suite.Node == launch.Apache {
		sources = []string{"java/RunTests.java"}
	}
	suite.Must(t, e.Run("", nil, launch.Javac(libs, classes, sources...)...))
	var mu sync.Mutex
	counts := map[string]int{}
	t.Cleanup(func() {
		if t.Log("outcomes:", counts); counts[passed] == 0 {
			t.Error("no test has passed")
		}
	})
	for i, class := range curatorTestClasses(t, libs) {
		name := strings.TrimPrefix(path.Ext(class), ".Test")
		if !selected.MatchString(name) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			outcomes := runJUnit(t, classes+":"+libs+"/*", class, firstClassPort+i*portsPerClass)
			mu.Lock()
			defer mu.Unlock()
			for _, outcome := range outcomes {
				counts[outcome]++
			}
		})
	}
}

func selectedClasses() (*regexp.Regexp, error) {
	pattern := ".*"
	if testing.Short() {
		pattern = "Create|TransactionsNew|LockACLs"
	}
	return regexp.Compile("^(" + cmp.Or(*suite.Classes, pattern) + ")$")
}

// curatorTestClasses lists the classes that Maven would search for tests.
func curatorTestClasses(t *testing.T, libs string) (classes []string) {
	testJars, err := filepath.Glob(libs + "/curator-*-tests.jar")
	suite.Must(t, err)
	for _, name := range testJars {
		jar, err := zip.OpenReader(name)
		suite.Must(t, err)
		for _, f := range jar.File {
			class, ok := strings.CutSuffix(f.Name, ".class")
			if ok && strings.HasPrefix(path.Base(class), "Test") && !strings.Contains(class, "$") {
				classes = append(classes, strings.ReplaceAll(class, "/", "."))
			}
		}
		suite.Must(t, jar.Close())
	}
	return classes
}

// runJUnit runs one class, and returns the outcome of each of its tests.
func runJUnit(t *testing.T, classPath, class string, firstPort int) (outcomes []string) {
	e := suite.New(t)
	jvm := e.NewProcess("junit")
	dir := jvm.Dir
	suite.Must(t, jvm.Spawn(nil, "java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-ea",
		"--add-opens=java.base/java.lang=ALL-UNNAMED", "-Djava.io.tmpdir="+dir, "-Dkalda.binary="+e.Kalda,
		"-Dkalda.log="+dir+"/servers.log", "-Dkalda.standalone="+strconv.FormatBool(*suite.Standalone),
		"-Dkalda.firstPort="+strconv.Itoa(firstPort), "-Dkalda.portCount="+strconv.Itoa(portsPerClass),
		"-cp", classPath, "RunTests", class))
	suite.Must(t, jvm.Wait(classLimit)) // The servers that a test left running are killed with the JVM.
	if err := jvm.ExitError(); err != nil {
		t.Error("the JVM:", err)
	}
	for line := range strings.Lines(jvm.Log()) {
		if fields := strings.Fields(line); len(fields) >= 3 && fields[0] == "=" {
			if outcomes = append(outcomes, fields[1]); fields[1] != passed && fields[1] != disabled {
				t.Error(fields[2], fields[1])
			}
		}
	}
	return outcomes
}
