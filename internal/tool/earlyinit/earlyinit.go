// Package earlyinit does what must precede the initialization of the libraries. The public packages must not
// import it, because their users may call those libraries directly.
//
// Go initializes a package after its imports, and otherwise in the order of the import paths. So this package
// precedes the JSON Schema library as long as its path sorts first, and it needs only standard packages that
// the library needs too.
package earlyinit

import "github.com/kalda/kalda/internal/registry/metaschemas"

func init() { metaschemas.Postpone() }
