package dynconfig

import (
	"log/slog"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/obs"
)

// Loggers presents a node's log levels as configs of kind BROKER_LOGGER (KIP-412).
type Loggers struct {
	NodeID meta.NodeID
	Logs   *obs.Logs
}

// loggerKey is the template for the config key of a logger's level. Describe fills in the logger's name.
var loggerKey = config.Key{Type: config.Str, Doc: "The lowest level at which this component of the broker logs."}

// Describe returns each logger's level as a config entry.
func (l Loggers) Describe() []config.Entry {
	levels := l.Logs.Levels()
	list := make([]config.Entry, 0, len(levels))
	for _, name := range slices.Sorted(maps.Keys(levels)) {
		k := loggerKey
		k.Name = name
		level := levelName(levels[name])
		list = append(list, config.Entry{Key: &k, Value: &level, Source: config.SourceLogger})
	}
	return list
}

// levelNames maps the log levels of Apache Kafka to those of slog, in ascending order.
var levelNames = [...]struct {
	name  string
	level slog.Level
}{
	{"TRACE", slog.LevelDebug - 4},
	{"DEBUG", slog.LevelDebug},
	{"INFO", slog.LevelInfo},
	{"WARN", slog.LevelWarn},
	{"ERROR", slog.LevelError},
	{"FATAL", slog.LevelError + 4},
}

func levelName(l slog.Level) string {
	for _, n := range levelNames {
		if l <= n.level {
			return n.name
		}
	}
	return "FATAL"
}

// Alter applies one BROKER_LOGGER resource that the caller has authorized.
func (l Loggers) Alter(
	resource *kmsg.IncrementalAlterConfigsRequestResource, validateOnly bool,
) (code int16, message *string) {
	c := IncrementalChange(resource)
	if code, text := c.checkSyntax(); code != kerr.None {
		return int16(code), &text
	}
	l.applyChange(&c, validateOnly)
	return c.Outcome()
}

// applyChange validates a change of this node's log levels, applies it unless validateOnly is set, and marks
// it as decided. It sets all of the levels or none.
func (l Loggers) applyChange(c *Change, validateOnly bool) {
	if text := nodeIDError(l.NodeID, c.Name); text != "" {
		c.Reject(kerr.InvalidRequest, text)
		return
	}
	known := l.Logs.Levels()
	levels := make(map[string]slog.Level, len(c.Keys))
	for _, k := range c.Keys {
		_, exists := known[k.Name]
		switch k.Op {
		case kmsg.IncrementalAlterConfigOpSet:
			level, ok := parseLevel(*k.Value)
			switch {
			case !exists:
				c.Reject(kerr.InvalidConfig, "Logger "+k.Name+" does not exist!")
			case !ok:
				c.Reject(kerr.InvalidConfig, "Cannot set the log level of "+k.Name+" to "+*k.Value+" as it is not a supported log level. Valid log levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN")
			}
			levels[k.Name] = level
		case kmsg.IncrementalAlterConfigOpDelete:
			if k.Name == "root" {
				c.Reject(kerr.InvalidRequest, "Removing the log level of the root logger is not allowed")
			} else if !exists {
				c.Reject(kerr.InvalidConfig, "Logger "+k.Name+" does not exist!")
			}
			levels[k.Name] = known["root"]
		default:
			op := map[kmsg.IncrementalAlterConfigOp]string{2: "APPEND", 3: "SUBTRACT"}[k.Op]
			c.Reject(kerr.InvalidRequest, op+" operation is not allowed for the BROKER_LOGGER resource")
		}
	}
	if c.Decided {
		return
	}
	if !validateOnly {
		// Apply the keys in the request's order, because a component can be named both by its own name and by the
		// name of an Apache Kafka logger.
		for _, k := range c.Keys {
			l.Logs.SetLevel(k.Name, levels[k.Name])
		}
	}
	c.Decided = true
}

func parseLevel(name string) (slog.Level, bool) {
	for _, n := range levelNames {
		if n.name == name {
			return n.level, true
		}
	}
	return 0, false
}
