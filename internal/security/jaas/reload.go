package jaas

import (
	"cmp"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"
	"time"
)

// reloadInterval is the least time between two reads of the file.
const reloadInterval = time.Second

// Reloading holds credentials that follow one section of the JAAS file. Each use checks the file first, so it
// needs no goroutine. It is safe for concurrent use.
type Reloading[T any] struct {
	properties map[string]string
	section    string
	build      func(section []Module, properties map[string]string) (*T, error)
	log        *slog.Logger
	current    atomic.Pointer[T]

	mu        sync.Mutex // serializes loading
	modules   []Module   // what current was built from
	checked   time.Time
	lastError string // of a failed reload, so that it is logged once
}

// NewReloading builds credentials from a section of the file that the system properties name. log may be nil.
func NewReloading[T any](
	properties map[string]string, section string, log *slog.Logger,
	build func(section []Module, properties map[string]string) (*T, error),
) (*Reloading[T], error) {
	r := &Reloading[T]{
		properties: properties, section: section, build: build, log: cmp.Or(log, slog.New(slog.DiscardHandler)),
	}
	if _, err := r.load(); err != nil {
		return nil, err
	}
	return r, nil
}

// Current returns the credentials. A file that does not load leaves the previous ones in use.
func (r *Reloading[T]) Current() *T {
	if !r.mu.TryLock() {
		return r.current.Load() // A slow disk delays one login, not all.
	}
	defer r.mu.Unlock()
	if time.Since(r.checked) < reloadInterval {
		return r.current.Load()
	}
	switch changed, err := r.load(); {
	case changed:
		r.lastError = ""
		r.log.Info("reloaded the JAAS file", "section", r.section)
	case err != nil && err.Error() != r.lastError:
		r.lastError = err.Error()
		r.log.Error("cannot reload the JAAS file; keeping the previous logins", "section", r.section, "error", err)
	}
	return r.current.Load()
}

func (r *Reloading[T]) load() (changed bool, err error) {
	r.checked = time.Now()
	file, err := FromProperties(r.properties)
	if err != nil {
		return false, err
	}
	modules := file[r.section]
	if r.current.Load() != nil && reflect.DeepEqual(modules, r.modules) {
		return false, nil
	}
	next, err := r.build(modules, r.properties)
	if err != nil {
		return false, err
	}
	r.modules = modules
	r.current.Store(next)
	return true, nil
}
