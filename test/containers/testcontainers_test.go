//go:build processes

package containers

import "github.com/kalda/kalda/test/suite"

// testcontainersSettings turn off the helpers that need images from a registry, and name the engine's host,
// which Testcontainers would otherwise guess if the test itself runs in a container.
var testcontainersSettings = []string{
	"TESTCONTAINERS_RYUK_DISABLED=true", "TESTCONTAINERS_CHECKS_DISABLE=true",
	"TESTCONTAINERS_HOST_OVERRIDE=localhost", "TESTCONTAINERS_CONNECTION_MODE=docker_host",
}

// javaTestcontainers downloads the jars, and returns the scenario.
func javaTestcontainers(e *suite.Env) func(*fixture) {
	jars, err := e.Jars("testcontainers")
	suite.Must(e.T, err)
	return func(f *fixture) {
		api := f.docker("version", "--format={{.Server.APIVersion}}")
		env := append([]string{"LIBS=" + jars, "JDK_JAVA_OPTIONS=-Dapi.version=" + api}, testcontainersSettings...)
		source := e.Path("containers/testcontainers/KafkaModules.java")
		suite.Must(f, e.Script(e.Ctx, e.Work, env, e.ApacheScript(), "run", source, f.image))
	}
}

// pythonTestcontainers downloads the packages, and returns the scenario.
func pythonTestcontainers(e *suite.Env) func(*fixture) {
	python, err := e.PythonWith("containers/testcontainers/requirements.txt")
	suite.Must(e.T, err)
	return func(f *fixture) {
		script := e.Path("containers/testcontainers/kafka_module.py")
		suite.Must(f, e.Script(e.Ctx, e.Work, testcontainersSettings, python, script, f.image))
	}
}
