// Package embed tests the package embed and "okapi serve --test" with real clients, and runs the examples in
// docs/testing.md.
package embed
