package config

import (
	"fmt"
	"slices"
	"strconv"
)

// Dynamic is what the metadata log holds for this broker.
type Dynamic struct {
	Broker  map[string]string // of this broker
	Default map[string]string // of all brokers
}

// CheckDynamic refuses a change of dynamic values that breaks a rule between keys, as a start would refuse
// the file. Only a broker can tell, because one of the keys may come from its file. A rule that the stored
// values break already blocks no change.
func (s *Server) CheckDynamic(before, after Dynamic) error {
	known := s.brokenRules(before)
	for _, err := range s.brokenRules(after) {
		if !slices.ContainsFunc(known, func(old error) bool { return old.Error() == err.Error() }) {
			return err
		}
	}
	return nil
}

func (s *Server) brokenRules(dyn Dynamic) []error {
	l := &loader{Server: &Server{Scope: s.With(dyn)}}
	l.retention()
	l.limits()
	l.bounds()
	l.localRetention("ms")
	l.localRetention("bytes")
	return l.errs
}

// localRetention checks the limits of tiered storage against the retention.
func (l *loader) localRetention(unit string) {
	_, value := l.synonym(l.Scope, TopicKey("retention."+unit))
	total, _ := strconv.ParseInt(value, 10, 64)
	localKey, lagKey := "log.local.retention."+unit, "log.remote.copy.lag."+unit
	local := l.integer(localKey)
	if local == sameAsTotal {
		local = total
	}
	if total >= 0 && (local == unlimited || local > total) {
		l.fail(localKey, fmt.Sprintf("must not be more than log.retention.%s, which is %d", unit, total))
	}
	if local >= 0 && l.integer(lagKey) > local {
		l.fail(lagKey, fmt.Sprintf("must not exceed %s, which is %d", localKey, local))
	}
}
