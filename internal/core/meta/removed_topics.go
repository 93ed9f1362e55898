package meta

// maxRemovedTopics is how many deleted topics an image remembers at least. It holds at most twice as many.
const maxRemovedTopics = 10_000

// removedTopic is an element of an immutable list of deleted topics, in which the latest comes first.
type removedTopic struct {
	id     UUID
	next   *removedTopic
	length int
}

// WasRemoved reports whether this process has replayed the deletion of a topic that may have remote segments.
// Snapshots do not hold that, so false proves nothing.
func (i *Image) WasRemoved(id UUID) bool {
	for t := i.removedTopics; t != nil; t = t.next {
		if t.id == id {
			return true
		}
	}
	return false
}

// rememberIfTiered adds a deleted topic to the list if it may have remote segments. It must be called while
// the topic still has its configuration.
func (i *Image) rememberIfTiered(t *Topic) {
	settings := i.Config(ConfigTopic, t.Name)
	if settings["remote.storage.enable"]+settings["remote.log.delete.on.disable"] == "" {
		return
	}
	if i.removedTopics != nil && i.removedTopics.length == 2*maxRemovedTopics {
		i.removedTopics = i.removedTopics.latest(maxRemovedTopics)
	}
	i.removedTopics = i.removedTopics.prepend(t.ID)
}

func (list *removedTopic) prepend(id UUID) *removedTopic {
	if list == nil {
		return &removedTopic{id: id, length: 1}
	}
	return &removedTopic{id: id, next: list, length: list.length + 1}
}

// latest copies the first n elements.
func (list *removedTopic) latest(n int) *removedTopic {
	if n == 0 {
		return nil
	}
	return list.next.latest(n - 1).prepend(list.id)
}
