package cli

import (
	"errors"
	"fmt"
	"os"

	"github.com/kalda/kalda/internal/config/schema"
)

// maxInputSize limits the size of an input file. A reassignment plan for a million partitions fits.
const maxInputSize = 256 << 20

// ReadInput reads a file that is named on the command line. For a missing file, the error message is that of
// Apache's tools.
func ReadInput(path string) ([]byte, error) {
	data, err := schema.ReadUpTo(path, maxInputSize)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, fmt.Errorf("Unable to read file %s", path)
	case err != nil:
		return nil, fmt.Errorf("Unable to read file %s: %w", path, err)
	}
	return data, nil
}
