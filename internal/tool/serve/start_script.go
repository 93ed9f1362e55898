package serve

import (
	"bytes"
	"cmp"
	"io"
	"os"
	"slices"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/tool/startscript"
)

// followScript reads a start script's variables, and copies the output to the log files that Apache's server
// would write. A problem with those files only causes a warning.
func (p *process) followScript(script startscript.Script) (warnings []string, err error) {
	java, flagsErr := script.ReadServer(p.getenv)
	p.systemProperties = java.Properties()
	warnings = java.Warnings()
	files, err := java.LogFiles(p.statePipe != nil)
	if err != nil {
		warnings = append(warnings, "using the default log files, because the logging configuration cannot be read: "+err.Error())
	}
	copies, err := openLogCopies(files, p.ownOutputs())
	if err != nil {
		warnings = append(warnings, "continuing without a log file: "+err.Error())
	}
	for _, f := range files {
		if p.backgroundLog != nil && isSameFile(f.Path, p.backgroundLog.path) {
			p.backgroundLog.keepAtLeast(f)
		}
	}
	if len(copies) > 0 {
		p.out = io.MultiWriter(copies, p.out)
		p.errOut = io.MultiWriter(copies, p.errOut)
	}
	return warnings, cmp.Or(flagsErr, schema.RestrictProviders(p.systemProperties))
}

func isSameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// ownOutputs returns the files that get the log in any case. A unit may send standard output to server.log.
func (p *process) ownOutputs() (outputs []os.FileInfo) {
	if info, err := os.Stdout.Stat(); err == nil {
		outputs = append(outputs, info)
	}
	if p.statePipe != nil {
		if info, err := createLog(p.getenv(logFileVariable)); err == nil {
			outputs = append(outputs, info)
		}
	}
	return outputs
}

// createLog makes sure that a log file exists and is writable. It does not open a device or a pipe.
func createLog(path string) (os.FileInfo, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return info, nil
	}
	f, err := openLog(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.Stat()
}

// logCopy is a file that gets some or all lines of the log.
type logCopy struct {
	file      *logFile
	prefix    []byte
	threshold int // the levelRank of the lowest level that is copied
}

// logCopies writes each line to the files that it belongs in. A file's failure affects no other output.
type logCopies []logCopy

// openLogCopies returns the files that can be written, and the first error. It leaves out those that would
// get a line twice: the files in use, and devices such as /dev/stdout.
func openLogCopies(files []startscript.LogFile, inUse []os.FileInfo) (copies logCopies, firstErr error) {
	for _, f := range files {
		info, err := createLog(f.Path)
		if err != nil {
			firstErr = cmp.Or(firstErr, err)
			continue
		}
		isInUse := slices.ContainsFunc(inUse, func(other os.FileInfo) bool { return os.SameFile(info, other) })
		isRepeated := slices.ContainsFunc(copies, func(c logCopy) bool {
			return c.file.path == f.Path && string(c.prefix) == f.Prefix
		})
		if isInUse || isRepeated || !info.Mode().IsRegular() {
			continue
		}
		if f.Prefix == "" {
			inUse = append(inUse, info)
		}
		file := &logFile{path: f.Path, maxSize: maxLogSize}
		file.keepAtLeast(f)
		copies = append(copies, logCopy{file: file, prefix: []byte(f.Prefix), threshold: levelRank(f.Threshold)})
	}
	return copies, firstErr
}

// levelRank orders Log4j's levels. Any other word is below all of them.
func levelRank(name string) int {
	return slices.Index([]string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF"}, name)
}

// Write takes a line of obs.Logs, "[TIME] LEVEL TEXT", or a message without a level, which passes any
// threshold because it may say why a start has failed.
func (copies logCopies) Write(line []byte) (int, error) {
	_, afterTime, _ := bytes.Cut(line, []byte("] "))
	level, text, _ := bytes.Cut(afterTime, []byte(" "))
	rank := levelRank(string(level))
	for _, c := range copies {
		if (rank < 0 || rank >= c.threshold) && bytes.HasPrefix(text, c.prefix) {
			_, _ = c.file.Write(line)
		}
	}
	return len(line), nil
}
