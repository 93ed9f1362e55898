// Package subjects holds the state of the schema registry, and makes its decisions.
//
// A State is the result of applying the records of _schemas in order. A Plan method turns a request into
// records, and changes nothing. Those records are valid only directly after the ones that the State has seen,
// so the driver appends them on that condition, and otherwise plans again.
//
// Invariants:
//   - Within a context, an id names one schema, even after its deletion. A new id is above all earlier ones.
//   - Replaying planned records gives the same state before and after compaction.
//   - A version that a live version refers to is not deleted.
//
// The package knows no schema language. A Parser provides those.
package subjects
