package destination

import (
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
)

// permanentError is an error that trying again does not mend.
type permanentError string

func (e permanentError) Error() string { return string(e) }

// The permanent errors. They are usually wrapped.
var (
	ErrSealed         error = permanentError("the topic is sealed for its promotion")
	ErrNotMirror      error = permanentError("the destination's topic is not a mirror: it may have been promoted or deleted")
	ErrOtherSource    error = permanentError("the destination's topic is a copy of another source")
	ErrNotEmpty       error = permanentError("the destination's topic has or had other records")
	ErrPartitionCount error = permanentError("the destination's topic has more partitions than the source's")
	ErrProducerID     error = permanentError("a producer id is too large to be copied")
	ErrStraddle       error = permanentError("the copy ends inside a batch of the source")
	ErrCorrupt        error = permanentError("a batch is invalid")
	ErrOldFormat      error = permanentError("records in a format older than Kafka 0.11 cannot be copied")
	ErrRefused        error = permanentError("the destination refuses")
	ErrGroupActive    error = permanentError("the group has members on the destination")
)

// ErrEndMoved means that the log does not end where an Append expected: a reply was lost, a second copier
// runs, or the destination has lost records. The copy continues at Result.End.
var ErrEndMoved = errors.New("the destination's log ends at another offset")

// ErrOldBroker means that a node does not know mirrors. As a leader, it accepts clients' writes to them.
var ErrOldBroker = errors.New("every broker and controller of the destination must run Kalda 0.4.0 or later")

var (
	errNoAnswer  = errors.New("the destination's response does not match the request")
	errNotSealed = fmt.Errorf("%w: the topic is not sealed", ErrRefused)
)

// Permanent reports whether an error stays until an operator acts.
func Permanent(err error) bool {
	_, ok := errors.AsType[permanentError](err)
	return ok
}

// brokerError converts a response's error fields. The result wraps the kerr.Code.
func brokerError(code int16, message *string) error {
	err := kerr.FromWire(code)
	if err != nil && message != nil && *message != "" {
		err = fmt.Errorf("%w: %s", err, *message)
		if *message == "Unknown topic config name: "+tags.MirrorKey { // Check cannot ask the controllers.
			err = ErrOldBroker
		}
	}
	switch kerr.Code(code) {
	case kerr.InvalidRequiredAcks:
		return ErrOldBroker
	case kerr.InvalidRecord:
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	case kerr.ClusterAuthorizationFailed:
		return fmt.Errorf("%w: %w (the user needs ClusterAction on the cluster)", ErrRefused, err)
	case kerr.TopicAuthorizationFailed:
		return fmt.Errorf("%w: %w (the user needs Create, Alter, AlterConfigs and Read on the topic)", ErrRefused, err)
	case kerr.GroupAuthorizationFailed:
		return fmt.Errorf("%w: %w (the user needs Read on the group)", ErrRefused, err)
	case kerr.InvalidConfig, kerr.InvalidRequest, kerr.InvalidTopicException, kerr.InvalidPartitions,
		kerr.PolicyViolation, kerr.UnsupportedVersion, kerr.InvalidGroupID, kerr.GroupIDNotFound,
		kerr.OffsetMetadataTooLarge, kerr.InvalidCommitOffsetSize:
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return err
}
