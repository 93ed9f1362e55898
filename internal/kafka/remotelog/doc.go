// Package remotelog drives tiered storage (KIP-405) on a broker. It copies sealed segments to an object
// store, expires them there, serves reads from them, and restores followers from them. Package tier makes the
// decisions, and docs/how-to/tiered-storage.md describes the behaviour.
//
// Work happens in rounds. A round reads each partition of __remote_log_metadata that a hosted replica maps to
// up to its end, then reviews those replicas, and starts a task for each that has something to copy or
// delete. A replica has at most one task of each kind, and the tasks of a kind share a bounded number of
// slots.
//
// Requests never wait for the store. A read is answered from a cache, or starts a load and gets
// partition.ErrRemotePending. The cache holds small blocks, and one request to the store loads a run of
// them. tier.Stream decides how long the runs are, so that all readers fit and each byte is loaded once.
//
// Lock order: a partition's mutex, then Tier.mu or catalog.mu. Neither of the latter two is held during a
// call to a partition.
//
// A broker that first learns of a topic's tiering at its start may report too low a log start until it has
// listed the store. A disk that is full of active segments has no room to roll one for its copy. An upload
// that takes effect long after its copy was deleted leaves objects that nothing removes.
package remotelog
