//go:build okapi_found

package main

import "github.com/okapi-kv/okapi/internal/core/state"

// newCluster makes the state machine of a new cluster. Releases below feature level 8 name it Found.
var newCluster = state.Found
