package znode

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

// EncodeClusterID returns the body of ClusterIDPath.
func EncodeClusterID(id string) []byte {
	return encodeJSON(map[string]string{"version": "1", "id": id})
}

// ErrConverted is what DecodeClusterID returns for the body of EncodeConvertedClusterID.
var ErrConverted = errors.New("the cluster was converted to KRaft; " +
	"start the broker with the file that `kalda migrate` writes for it, or go back with `kalda migrate --to zookeeper`")

// EncodeConvertedClusterID returns a body for ClusterIDPath that has no "id". A broker of any release fails
// on it before it opens a log.
func EncodeConvertedClusterID(id string) []byte {
	return encodeJSON(map[string]string{"version": "1", "converted_to_kraft": id})
}

// DecodeClusterID reads the body of ClusterIDPath.
func DecodeClusterID(data []byte) (string, error) {
	var j struct {
		ID        string `json:"id"`
		Converted string `json:"converted_to_kraft"`
	}
	if err := decodeJSON(data, &j); err != nil {
		return "", err
	}
	if j.ID == "" && j.Converted != "" {
		return "", ErrConverted
	}
	if j.ID == "" {
		return "", malformed("there is no cluster id")
	}
	return j.ID, nil
}

// Controller is the body of ControllerPath.
type Controller struct {
	BrokerID  NodeID
	Timestamp int64 // ms
	// KRaftEpoch is positive once the cluster has moved, or is moving, to KRaft. The znode is then
	// persistent, and no ZooKeeper-mode broker may start.
	KRaftEpoch int32
}

type controllerJSON struct {
	Version    int     `json:"version"`
	BrokerID   *NodeID `json:"brokerid"`
	Timestamp  string  `json:"timestamp"`
	KRaftEpoch int32   `json:"kraftControllerEpoch,omitempty"`
}

// Encode writes version 1, or version 2 for a KRaft controller.
func (c Controller) Encode() []byte {
	j := controllerJSON{Version: 1, BrokerID: &c.BrokerID, Timestamp: strconv.FormatInt(c.Timestamp, 10)}
	if c.KRaftEpoch > 0 {
		j.Version, j.KRaftEpoch = 2, c.KRaftEpoch
	}
	return encodeJSON(j)
}

// DecodeController reads the body of ControllerPath.
func DecodeController(data []byte) (Controller, error) {
	var j controllerJSON
	if err := decodeJSON(data, &j); err != nil {
		return Controller{}, err
	}
	if j.BrokerID == nil {
		return Controller{}, malformed("the controller has no broker id")
	}
	return Controller{*j.BrokerID, parseTimestamp(j.Timestamp), max(j.KRaftEpoch, 0)}, nil
}

// EncodeControllerEpoch returns the body of ControllerEpochPath.
func EncodeControllerEpoch(epoch int32) []byte { return strconv.AppendInt(nil, int64(epoch), 10) }

// DecodeControllerEpoch reads the body of ControllerEpochPath.
func DecodeControllerEpoch(data []byte) (int32, error) {
	epoch, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 31)
	if err != nil {
		return 0, malformed("the controller epoch is not a number")
	}
	return int32(epoch), nil
}

// Features is the body of FeaturesPath (KIP-584). No Apache release finalizes a feature there, but their
// brokers expect the znode to be enabled from inter-broker version 2.7 on.
type Features struct {
	Enabled bool
	Levels  map[string]int16
}

type featuresJSON struct {
	Version  int                    `json:"version"`
	Status   int                    `json:"status"`
	Features map[string]featureJSON `json:"features"`
}

type featureJSON struct {
	Min int16 `json:"min_version_level"`
	Max int16 `json:"max_version_level"`
}

// Encode writes version 1.
func (f Features) Encode() []byte {
	j := featuresJSON{Version: 1, Features: map[string]featureJSON{}}
	if f.Enabled {
		j.Status = 1
	}
	for name, level := range f.Levels {
		j.Features[name] = featureJSON{Min: 1, Max: level}
	}
	return encodeJSON(j)
}

// DecodeFeatures reads versions 1 and 2.
func DecodeFeatures(data []byte) (Features, error) {
	j := featuresJSON{Status: -1}
	if err := decodeJSON(data, &j); err != nil {
		return Features{}, err
	}
	if j.Status != 0 && j.Status != 1 {
		return Features{}, malformed("the feature status is neither 0 nor 1")
	}
	f := Features{Enabled: j.Status == 1, Levels: map[string]int16{}}
	for name, levels := range j.Features {
		f.Levels[name] = levels.Max
	}
	return f, nil
}

// ProducerIDBlockSize is the number of producer ids that a broker takes at a time.
const ProducerIDBlockSize = 1000

// ProducerIDBlock is the body of ProducerIDBlockPath: the block that was handed out last.
type ProducerIDBlock struct {
	Broker     NodeID
	Start, End int64 // inclusive
}

type producerIDBlockJSON struct {
	Version int    `json:"version"`
	Broker  NodeID `json:"broker"`
	Start   int64  `json:"block_start,string"`
	End     int64  `json:"block_end,string"`
}

// Next returns the block that follows b, for the given broker.
func (b ProducerIDBlock) Next(broker NodeID) ProducerIDBlock {
	return ProducerIDBlock{Broker: broker, Start: b.End + 1, End: b.End + ProducerIDBlockSize}
}

// Encode writes version 1, or the empty body if no block was handed out.
func (b ProducerIDBlock) Encode() []byte {
	if b.End < 0 {
		return nil
	}
	return encodeJSON(producerIDBlockJSON{1, b.Broker, b.Start, b.End})
}

// DecodeProducerIDBlock reads the body of ProducerIDBlockPath. The znode is empty in a new cluster; End is
// then -1, so that Next starts at 0.
func DecodeProducerIDBlock(data []byte) (ProducerIDBlock, error) {
	if len(data) == 0 {
		return ProducerIDBlock{Broker: -1, End: -1}, nil
	}
	j := producerIDBlockJSON{End: -1}
	if err := decodeJSON(data, &j); err != nil {
		return ProducerIDBlock{}, err
	}
	if j.Start < 0 || j.End < j.Start || j.End >= math.MaxInt64-ProducerIDBlockSize {
		return ProducerIDBlock{}, malformed("%d to %d is not a usable block of producer ids", j.Start, j.End)
	}
	return ProducerIDBlock{j.Broker, j.Start, j.End}, nil
}
