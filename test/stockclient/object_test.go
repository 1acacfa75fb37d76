package main

import (
	"testing"
	"time"
)

// TestPodVersions checks the size of the pods, and the time that the watches read from them.
func TestPodVersions(t *testing.T) {
	pod, at := readPod("../../internal/admin/kubernetes/testdata"), time.Unix(1_800_000_000, 7)
	for key := range 1000 {
		value := pod.version(key, at)
		if got := pod.writtenAt([]byte(value)); !got.Equal(at) || len(value) < 10_000 || len(value) > 20_000 {
			t.Fatalf("pod %d has %d bytes and the time %v, want 10 to 20 KB and %v", key, len(value), got, at)
		}
	}
}
