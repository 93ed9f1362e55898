package cli

import (
	"fmt"

	"github.com/kalda/kalda/internal/version"
)

// Version is Kalda's own version.
const Version = version.Number

// KafkaVersion is the version of Apache Kafka that this build is compatible with.
const KafkaVersion = "4.4.0"

// VersionLine returns what `kalda version` prints. It begins with Kafka's version, as the output of Apache's
// tools does, because scripts compare that version number.
func VersionLine() string {
	commit, _ := version.Build()
	return fmt.Sprintf("%s (Kalda %s, commit %s)", KafkaVersion, Version, commit)
}
