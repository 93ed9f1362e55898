package launch

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// LatestKafka names the jars of the Apache Kafka release that Kalda follows.
const LatestKafka = "kafka-4.4"

// Cache returns the folder in which downloads are kept between runs.
func Cache() string {
	if dir := os.Getenv("KALDA_TEST_CACHE"); dir != "" {
		return dir
	}
	dir, err := os.UserCacheDir()
	if err != nil {
		dir = os.TempDir()
	}
	return filepath.Join(dir, "kalda-compat")
}

// Fetch returns the cache's folder for the dependencies that a file lists, and has download fill it the first
// time. A file lock makes other processes wait for that download.
func (e *Env) Fetch(name, listFile string, download func(dir string) error) (string, error) {
	list, err := os.ReadFile(listFile)
	if err := errors.Join(err, os.MkdirAll(Cache(), 0o755)); err != nil {
		return "", err
	}
	dir := filepath.Join(Cache(), fmt.Sprintf("%s-%.4x", name, sha256.Sum256(list)))
	lock, err := os.Create(dir + ".lock")
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", err
	}
	complete := filepath.Join(dir, ".complete")
	if _, err := os.Stat(complete); err == nil {
		return dir, nil
	}
	fmt.Fprintln(os.Stderr, "fetching", name, "into", dir)
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755)); err != nil {
		return "", err
	}
	for range 3 { // Registries fail for a moment now and then.
		if err = download(dir); err == nil {
			return dir, os.WriteFile(complete, nil, 0o644)
		}
	}
	return "", err
}

// copyDependencies is the Maven goal that downloads the jars. It names its version, which would otherwise
// depend on the installed Maven.
const copyDependencies = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies"

// Jars returns the folder of the jars that jars/NAME.xml lists.
func (e *Env) Jars(name string) (string, error) {
	pom := e.Path("launch/jars/" + name + ".xml")
	dir, err := e.Fetch(name, pom, func(dir string) error {
		// Maven's own repository is not safe for two downloads at once, so each waits for a lock on the cache.
		lock, err := os.Open(Cache())
		if err != nil {
			return err
		}
		defer lock.Close()
		return errors.Join(syscall.Flock(int(lock.Fd()), syscall.LOCK_EX), e.Run(dir, nil,
			"mvn", "-q", "-B", "-f", pom, copyDependencies, "-DoutputDirectory="+dir+"/libs"))
	})
	return filepath.Join(dir, "libs"), err
}

// Javac returns the command that compiles sources with the jars in the folder libs into the folder
// classes. It needs Java 25 or later.
func Javac(libs, classes string, sources ...string) []string {
	command := []string{"javac", "-J-XX:TieredStopAtLevel=1", "--release", "25", "-proc:none", "-cp", libs + "/*", "-d", classes}
	return append(command, sources...)
}

// ApacheScript returns the script that runs Apache's servers and tools, and Java programs, with the jars in
// the folder that the environment variable LIBS names.
func (e *Env) ApacheScript() string { return e.Path("launch/apache") }
