package config

import "github.com/kalda/kalda/internal/config/schema"

// Kafka 4.0 removed these keys, so only the tables of ZooKeeper mode have them. KRaft mode converts records
// for old consumers too, and so it obeys the values that a cluster has kept from Kafka 3.
const (
	keyTopicDownConversion  = "message.downconversion.enable"
	keyBrokerDownConversion = "log.message.downconversion.enable"
)

// allowsDownConversion reports whether a topic's records may be converted to the old message formats.
func (s *Server) allowsDownConversion(overrides map[string]string, dyn Dynamic) bool {
	for _, value := range []string{
		overrides[keyTopicDownConversion],
		dyn.Broker[keyBrokerDownConversion],
		dyn.Default[keyBrokerDownConversion],
		s.values[keyBrokerDownConversion],
	} {
		if allowed, ok := schema.ParseBool(value); ok {
			return allowed
		}
	}
	return true
}
