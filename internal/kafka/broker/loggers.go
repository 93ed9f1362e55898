package broker

import (
	"log/slog"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/format/kerr"
)

// loggerKey is the row of every logger's level.
var loggerKey = config.Key{Type: config.Str, Doc: "Least level of what this part of the broker logs."}

func (d *Describer) describeLoggers() []config.Entry {
	if d.Logs == nil {
		return nil
	}
	levels := d.Logs.Levels()
	list := make([]config.Entry, 0, len(levels))
	for _, name := range sortedNames(levels) {
		k := loggerKey
		k.Name = name
		level := levelName(levels[name])
		list = append(list, config.Entry{Key: &k, Value: &level, Source: config.SourceLogger})
	}
	return list
}

// The names of levels, as Apache's loggers have them.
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

// AlterLoggers applies one BROKER_LOGGER resource that the caller has authorized.
func (d *Describer) AlterLoggers(
	resource *kmsg.IncrementalAlterConfigsRequestResource, validateOnly bool,
) (code int16, message *string) {
	c := incrementalChange(resource)
	if code, text := c.malformed(); code != kerr.None {
		return int16(code), &text
	}
	d.alterLoggers(&c, validateOnly)
	return c.outcome()
}

// alterLoggers changes levels of loggers of this node: all of a resource's, or none.
func (d *Describer) alterLoggers(c *change, validateOnly bool) {
	if text := otherNode(d.NodeID, c.name); text != "" {
		c.refuse(kerr.InvalidRequest, text)
		return
	}
	root := slog.LevelInfo
	known := map[string]slog.Level{}
	if d.Logs != nil {
		known = d.Logs.Levels()
		root = known["root"]
	}
	levels := make(map[string]slog.Level, len(c.keys))
	for _, k := range c.keys {
		_, exists := known[k.name]
		switch k.op {
		case kmsg.IncrementalAlterConfigOpSet:
			level, ok := levelOf(*k.value)
			switch {
			case !exists:
				c.refuse(kerr.InvalidConfig, "Logger "+k.name+" does not exist!")
			case !ok:
				c.refuse(kerr.InvalidConfig, "Cannot set the log level of "+k.name+" to "+*k.value+" as it is not a supported log level. Valid log levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN")
			}
			levels[k.name] = level
		case kmsg.IncrementalAlterConfigOpDelete:
			if k.name == "root" {
				c.refuse(kerr.InvalidRequest, "Removing the log level of the root logger is not allowed")
			} else if !exists {
				c.refuse(kerr.InvalidConfig, "Logger "+k.name+" does not exist!")
			}
			levels[k.name] = root
		default:
			op := map[kmsg.IncrementalAlterConfigOp]string{2: "APPEND", 3: "SUBTRACT"}[k.op]
			c.refuse(kerr.InvalidRequest, op+" operation is not allowed for the BROKER_LOGGER resource")
		}
	}
	if c.done {
		return
	}
	if !validateOnly {
		for _, k := range c.keys { // in order, because two names may stand for one component
			d.Logs.SetLevel(k.name, levels[k.name])
		}
	}
	c.done = true
}

func levelOf(name string) (slog.Level, bool) {
	for _, n := range levelNames {
		if n.name == name {
			return n.level, true
		}
	}
	return 0, false
}
