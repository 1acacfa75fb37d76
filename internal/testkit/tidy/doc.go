// Package tidy checks the project's rules as tests: what may import what, what the core may not use, how long a
// function may be, what must be documented, and what must exist for every command and every setting.
//
// "go test ./..." runs these tests, so a broken rule shows before the code is pushed. Every rule has a reason, and a
// failure prints it. The exceptions are in ratchet.txt, and their number may only fall.
package tidy
