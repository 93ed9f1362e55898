package config

import (
	"log/slog"

	"github.com/kalda/kalda/internal/config/setting"
)

// LogLevel returns kalda.log.level.
func (s *Server) LogLevel() (level slog.Level) {
	if err := level.UnmarshalText([]byte(s.String(setting.KaldaLogLevel))); err != nil {
		return slog.LevelDebug - 4 // TRACE is the one valid name that slog does not know.
	}
	return level
}
