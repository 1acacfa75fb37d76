// Package api has the JSON types of the HTTP API under /okapi/v1, which members and okapi's commands share: names,
// items, changes and problems. docs/api.md describes the API for other programs. The types have no logic except for
// parsing and writing texts.
//
// An answer that may be long is a list of lines, each a JSON value (application/jsonl). If it ends early, its last line
// is a Problem.
package api
