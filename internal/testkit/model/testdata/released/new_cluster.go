//go:build !okapi_found

package main

import "github.com/okapi-kv/okapi/internal/core/state"

// newCluster makes the state machine of a new cluster.
var newCluster = state.NewCluster
