package cli

import (
	"fmt"

	"github.com/kalda/kalda/internal/version"
)

// Version is Kalda's version; the linker sets it for releases.
var Version = "0.1.0-dev"

// KafkaVersion is the version of Apache Kafka that this build stands in for.
const KafkaVersion = "4.4.0"

// VersionLine begins with Kafka's version, as Apache's tools print it, because scripts compare that.
func VersionLine() string {
	commit, _ := version.Build()
	return fmt.Sprintf("%s (Kalda %s, commit %s)", KafkaVersion, Version, commit)
}
