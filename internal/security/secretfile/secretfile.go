// Package secretfile reads the small files that hold credentials, with one bound on their size.
package secretfile

import (
	"fmt"
	"io"
	"os"

	"github.com/kalda/kalda/internal/format/textfile"
)

// MaxBytes is the largest file accepted. The JDK's store of all public authorities has about 200 KB.
const MaxBytes = 16 << 20

// Read returns a file's content.
func Read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, MaxBytes+1))
	if err == nil && len(data) > MaxBytes {
		return nil, fmt.Errorf("%s is larger than %d MiB", path, MaxBytes>>20)
	}
	return data, err
}

// ReadText returns a text file's content as UTF-8 with "\n" line ends.
func ReadText(path string) (string, error) {
	data, err := Read(path)
	if err != nil {
		return "", err
	}
	text, err := textfile.Decode(data)
	return text, textfile.InFile(path, err)
}
