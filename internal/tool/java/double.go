package java

import (
	"github.com/kalda/kalda/internal/format/layout"
)

// FormatDouble formats a number of 32 or 64 bits as Java does.
func FormatDouble(v float64, bits int) string { return layout.Float(v, bits) }
