// Package cluster describes how a cluster begins and which member is which: the ids of members, the flags that describe
// a new cluster, and the member that a data directory belongs to.
//
// It is plain logic and a few small files. The current membership is in the replicated state. This package provides the
// first one, and refuses the data directory of another member before anything in it is changed.
package cluster
