package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/tool/storagetool"
)

func (in *invocation) runKafka() (exitCode int, err error) {
	if err := in.completeKafkaSettings(); err != nil {
		return 0, err
	}
	whenReady := func(context.Context) {}
	if v := in.asVoter(); v != nil && !in.options.Has("check") {
		if err := v.prepare(context.Background()); err != nil {
			return 0, err
		}
		whenReady = v.whenReady
	}
	stopWatching, err := in.watchUsers(kafkaUsers)
	if err != nil {
		return 0, err
	}
	defer stopWatching()
	file := in.runFile("server.properties")
	if err := writeProperties(file, in.settings); err != nil {
		return 0, err
	}
	if err := writeProperties(in.runFile("client.properties"), clientSettings(in.settings)); err != nil {
		return 0, err
	}
	cfg, warnings, err := config.Load(file, nil)
	if err != nil || in.options.Has("check") {
		in.warn(warnings...)
		return 0, err
	}
	if err := in.formatIfEmpty(cfg); err != nil {
		return 0, err
	}
	stopProbe, err := in.serveProbe(whenReady)
	if err != nil {
		return 0, err
	}
	defer stopProbe()
	return in.env.Servers.RunKafka(file, nil), nil
}

// completeKafkaSettings adds what differs between the pods of a StatefulSet.
func (in *invocation) completeKafkaSettings() error {
	id, idErr := in.nodeID()
	firstNodePort, portErr := in.options.Int("first-node-port", 0)
	err := cmp.Or(in.options.Require("run-dir", "cluster-id"), idErr, portErr)
	if err != nil {
		return err
	}
	machineIP := in.env.Getenv("KALDA_MACHINE_IP")
	if strings.Contains(machineIP, ":") {
		machineIP = "[" + machineIP + "]"
	}
	placeholders := strings.NewReplacer(
		"{id}", strconv.Itoa(id),
		"{machineIP}", machineIP,
		"{nodePort}", strconv.Itoa(firstNodePort+id),
	)
	in.settings["node.id"] = strconv.Itoa(id)
	in.settings["advertised.listeners"] = placeholders.Replace(in.settings["advertised.listeners"])
	dropControllerRoleUnlessVoter(in.settings)
	if in.options.Has("node-super-user") {
		if err := addNodeSuperUser(in.settings); err != nil {
			return err
		}
	}
	if label := in.options.ValueOr("rack-label", ""); label != "" {
		in.settings["broker.rack"], err = in.findRack(label)
	}
	return err
}

// dropControllerRoleUnlessVoter lets plain brokers share a StatefulSet with the combined nodes. Two
// StatefulSets would be upgraded at the same time, and so stop two replicas of a partition.
func dropControllerRoleUnlessVoter(settings map[string]string) {
	for _, voter := range textfile.SplitList(settings[votersKey]) {
		if strings.HasPrefix(voter, settings["node.id"]+"@") {
			return
		}
	}
	settings["process.roles"] = "broker"
	delete(settings, "controller.quorum.auto.join.enable")
	for _, key := range []string{"listeners", "advertised.listeners"} {
		listeners := slices.DeleteFunc(textfile.SplitList(settings[key]), func(listener string) bool {
			return strings.HasPrefix(listener, settings["controller.listener.names"]+"://")
		})
		settings[key] = strings.Join(listeners, ",")
	}
}

// findRack returns a label of the pod's machine. It keeps the answer, so that the container can restart
// while the API server is down.
func (in *invocation) findRack(label string) (string, error) {
	cache := in.runFile("rack")
	if rack, err := os.ReadFile(cache); err == nil && len(rack) > 0 {
		return string(rack), nil
	}
	api, err := connectAPI(in.env.Getenv)
	if err != nil {
		return "", err
	}
	name := in.env.Getenv("KALDA_MACHINE")
	machine, err := api.get(context.Background(), "/api/v1/nodes/"+name)
	if err != nil {
		return "", fmt.Errorf("find the rack: %w", err)
	}
	rack := machine.Metadata.Labels[label]
	if rack == "" {
		return "", fmt.Errorf("the machine %s has no label %s: add it, or change the value racks.label", name, label)
	}
	return rack, replaceFile(cache, rack)
}

func (in *invocation) formatIfEmpty(cfg *config.Server) error {
	clusterID := in.options.ValueOr("cluster-id", "")
	found, err := storage.Check(vfs.OS(), storage.NodeOf(cfg), clusterID)
	if err == nil {
		// The check has corrected some of the problems, so the node would not report them.
		found.LogWarnings(obs.NewLogs(in.env.Out, cfg.LogLevel()).Named("storage"))
	}
	if !errors.Is(err, storage.ErrNotFormatted) {
		return err
	}
	args := []string{"format", "--config", cfg.Path, "--cluster-id=" + clusterID}
	if len(cfg.Voters) == 0 {
		args = append(args, "--no-initial-controllers")
	}
	if storagetool.Storage(in.env, args) != 0 {
		return errors.New("the volume could not be formatted")
	}
	return nil
}
