// Package mutants breaks the product on purpose, once for each file in test/mutants, and runs the checker that must
// notice it. If a checker misses a planted defect, its passing runs prove nothing. The package has only tests.
//
// A mutant is a text in the current source, and its replacement. The source files are not changed: the compiler reads
// the changed copies instead (go build -overlay). So you can run mutants on a tree with your own changes.
package mutants
