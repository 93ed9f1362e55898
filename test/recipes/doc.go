// Package recipes tests the public package of that name on real ensembles, and together with Apache Curator. Its
// suite is recipes of test/run.
package recipes
