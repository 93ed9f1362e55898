package config

import "log/slog"

// LogLevel returns kalda.log.level.
func (s *Server) LogLevel() (level slog.Level) {
	if err := level.UnmarshalText([]byte(s.String("kalda.log.level"))); err != nil {
		return slog.LevelDebug - 4 // TRACE is the one valid name that slog does not know.
	}
	return level
}
