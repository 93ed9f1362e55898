//go:build processes

package containers

import (
	"fmt"
	"strings"

	"github.com/kalda/kalda/test/memory/workload"
	"github.com/kalda/kalda/test/suite"
)

// memoryLimit runs the workload against a node that only the kernel limits, without swap.
func memoryLimit(f *fixture) {
	address := func() string { return fmt.Sprint("127.0.0.1:", f.env.Port()) }
	cfg := workload.Config{Bootstrap: address(), HTTP: address(), Logf: f.Logf}
	settings := append(workload.Settings("/data/remote"), "kalda.http.listener="+cfg.HTTP,
		"listeners=PLAINTEXT://"+cfg.Bootstrap+",CONTROLLER://"+address())
	flags := []string{"--memory=128m", "--memory-swap=128m", "--network=host", restricted}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		flags = append(flags, "--env=KAFKA_"+strings.ToUpper(strings.ReplaceAll(key, ".", "_"))+"="+value)
	}
	c := f.start(strings.Join(flags, " ")).awaitReady()
	f.expect(c.shell("cd /sys/fs/cgroup; cat memory.max || cat memory/memory.limit_in_bytes"), "134217728")

	err := workload.Run(f.env.Ctx, cfg)
	if c.inspect(".State.OOMKilled") != "false" {
		f.Error("the kernel has killed a process for lack of memory")
	}
	suite.Must(f, err)
	f.Log(c.awaitReady().shell("grep VmHWM /proc/1/status"))
}
