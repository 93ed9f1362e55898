package autocreate

// maxDeletedNames bounds the names of deleted topics that a Creator remembers.
const maxDeletedNames = 10_000

// NoteDeleted remembers the names of deleted topics. If they do not fit, it first forgets all earlier names.
func (c *Creator) NoteDeleted(names []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.deletedNames)+len(names) > maxDeletedNames {
		clear(c.deletedNames)
	}
	for _, name := range names[:min(len(names), maxDeletedNames)] {
		c.deletedNames[name] = true
	}
}

// WasDeleted reports whether this broker remembers that a topic with this name was deleted.
func (c *Creator) WasDeleted(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.deletedNames[name]
}
