package container

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config"
)

// This file decides which image a Kafka container's variables were written for. People copy variables between
// the images, and each image ignores those of the others, so a stray one must not change what the node does.

// bitnamiSign is the variable or file that suggests Bitnami's image. The zero value means another image.
type bitnamiSign struct {
	name    string
	certain bool // If not, the container would also have run on Apache's or Confluent's image.
}

// oftenStray are Bitnami's variables that files for the other images often carry without effect.
var oftenStray = []string{"ALLOW_PLAINTEXT_LISTENER", "KAFKA_ENABLE_KRAFT", "KAFKA_KRAFT_CLUSTER_ID"}

func (e *environment) findBitnamiSign() bitnamiSign {
	var doubtful []string
	plainMode := len(e.present("KAFKA_ZOOKEEPER_CONNECT", "KAFKA_PROCESS_ROLES")) > 0 &&
		len(e.present("KAFKA_CFG_ZOOKEEPER_CONNECT", "KAFKA_CFG_PROCESS_ROLES")) == 0
	// A service for another image has its listeners in that image's spelling, or in a file.
	plainMode = plainMode && (len(e.present("KAFKA_LISTENERS", "KAFKA_ADVERTISED_LISTENERS")) > 0 ||
		len(e.present("KAFKA_CFG_LISTENERS", "KAFKA_CFG_ADVERTISED_LISTENERS")) == 0 ||
		exists(e.path(mountedConfig)))
	names := append(e.vars.KafkaNames(), e.present("BROKER_ID_COMMAND")...)
	for _, name := range names {
		isKey := strings.HasPrefix(name, bitnamiKeyPrefix)
		switch {
		case plainMode && (isKey || slices.Contains(oftenStray, name)):
			doubtful = append(doubtful, name)
		case isKey || isBitnamiKafkaVariable(name):
			return bitnamiSign{name, true}
		}
	}
	for _, dir := range []string{bitnamiMountedConfig, bitnamiKafkaConfig} {
		for _, name := range []string{"server.properties", "kafka_jaas.conf", "certs"} {
			// Files for the other images may keep their stores and logins at these paths too.
			hinted := name == "server.properties" || len(doubtful) > 0 || e.vars["ALLOW_PLAINTEXT_LISTENER"] != ""
			if path := filepath.Join(dir, name); hinted && exists(e.path(path)) {
				return bitnamiSign{path, true}
			}
		}
	}
	otherImage := e.vars["CLUSTER_ID"] != "" || exists(e.path(mountedConfig)) ||
		slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, "_SSL_KEYSTORE_") })
	switch {
	case len(doubtful) > 0:
		return bitnamiSign{name: doubtful[0]}
	case e.vars["ALLOW_PLAINTEXT_LISTENER"] != "" && !otherImage:
		return bitnamiSign{name: "ALLOW_PLAINTEXT_LISTENER"}
	case e.isMounted(bitnamiKafkaData, false) && !otherImage:
		return bitnamiSign{name: "the volume for " + bitnamiKafkaData.data}
	}
	return bitnamiSign{}
}

// checkIgnoredSpellings refuses a variable that could widen access or delete records, if the container's
// earlier image may have ignored it. Bitnami's ignores most variables without CFG_, the others all with it.
func (e *environment) checkIgnoredSpellings(plan *kafkaPlan, sign bitnamiSign) error {
	readByAll := []string{"log.retention.bytes", "log.retention.hours", "ssl.endpoint.identification.algorithm"}
	hasFile := exists(e.path(mountedConfig)) || exists(e.bitnamiFile("server.properties"))
	for _, key := range slices.Sorted(maps.Keys(plan.sources)) {
		name := strings.TrimPrefix(strings.TrimPrefix(plan.sources[key], bitnamiKeyPrefix), "KAFKA_")
		plain, prefixed := "KAFKA_"+name, bitnamiKeyPrefix+name
		_, hasPlain := e.vars[plain]
		_, hasPrefixed := e.vars[prefixed]
		switch {
		case key == "log.dirs" && hasPrefixed && !hasPlain && !sign.certain:
			err := e.checkLogDir(plan.settings[key], prefixed, confluentKafkaData, defaultKafkaData)
			if err != nil {
				return err
			}
		case hasPlain && hasPrefixed || !couldOpenOrDelete(key, plan.settings[key]):
		case !hasFile && isWithinDefault(key, plan.settings[key], sign):
		case hasPlain && sign.certain && !slices.Contains(readByAll, key):
			return fmt.Errorf("%s is for Bitnami's image, which ignores %s; remove one of them, or rename the second to %s", sign.name, plain, prefixed)
		case hasPrefixed && !sign.certain:
			return fmt.Errorf("only Bitnami's image reads %s, and the other variables may be for another image; remove it, or rename it to %s", prefixed, plain)
		}
	}
	return nil
}

// couldOpenOrDelete reports whether a setting could let more clients in, or remove more records.
func couldOpenOrDelete(key, value string) bool {
	k := config.SecretFilter().Lookup(key)
	if k == nil {
		return false
	}
	if _, listed := config.Guards[k.Name]; listed {
		_, closed := config.Guards.Closed(k, value)
		return !closed
	}
	return k.Name == "sasl.jaas.config" || k.Name == "log.cleanup.policy" ||
		strings.Contains(k.Name, "retention.") && !strings.Contains(k.Name, ".check.") && value != "-1"
}

// isWithinDefault reports whether a setting opens and deletes no more than the earlier image did without it.
func isWithinDefault(key, value string, sign bitnamiSign) bool {
	if key == "sasl.enabled.mechanisms" && sign.certain {
		return !slices.ContainsFunc(splitList(value), func(mechanism string) bool {
			return !slices.Contains(splitList(bitnamiMechanisms), mechanism)
		})
	}
	k := config.SecretFilter().Lookup(key)
	return k != nil && !config.Guards.Has(k) && value == k.Default
}
