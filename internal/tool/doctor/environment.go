package doctor

import (
	"github.com/kalda/kalda/internal/tool/startscript"
)

// systemProperties returns those of a Kafka node. checkJVMVariables reports a failure to read them.
func (x *examination) systemProperties() map[string]string {
	java, _ := startscript.KaldaServer.Read(x.host.Getenv)
	return java.Properties()
}

func (x *examination) checkJVMVariables() {
	for _, name := range x.readStartScript(startscript.KaldaServer).Variables() {
		x.addFinding(Info, "jvm", "environment: "+name, name+" is set, but Kalda does not run on a JVM",
			"Only the -D flags for security and log files have an effect. To limit memory, set kalda.memory.limit; to change the log level, set kalda.log.level.")
	}
}

// zooKeeperFlags returns the flags of a ZooKeeper server. One that has a java.env is started by zkServer.
func (x *examination) zooKeeperFlags() string {
	script := startscript.KaldaZooKeeper
	if x.host.Getenv(startscript.ZKEnvSourcedVariable) != "" {
		script = startscript.ZKServer
	}
	return x.readStartScript(script).Flags()
}

// readStartScript reads the environment as a server would, and reports what that would refuse or ignore.
func (x *examination) readStartScript(script startscript.Script) *startscript.Command {
	java, err := script.ReadServer(x.host.Getenv)
	if err != nil {
		x.addFinding(Error, "jvm", "environment", err.Error(), "Correct the variable. The server does not start with it.")
	}
	for _, name := range java.IgnoredMonitoring() {
		x.addFinding(Info, "jvm", "environment: "+name, name+" is set, but Kalda does not run on a JVM",
			"There is no JMX and no Java agent; "+startscript.MetricsAdvice+".")
	}
	for _, name := range java.IgnoredSecurity() {
		x.addFinding(Info, "jvm", "environment: "+name, name+" is set, but Kalda does not run on a JVM",
			"Use the server's own settings for TLS and logins.")
	}
	return java
}
