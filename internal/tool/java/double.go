package java

import (
	"github.com/kalda/kalda/internal/format/layout"
)

// FormatDouble prints a number as Java does.
func FormatDouble(v float64, bits int) string { return layout.Float(v, bits) }
