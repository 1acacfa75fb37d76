package api

import (
	"crypto/sha256"
	"fmt"
)

// HistoryHeader is the HTTP header in which a member tells its HistoryID.
const HistoryHeader = "Okapi-History-Id"

// HistoryID names the history in which the number of a change is valid. server is okapi or etcd, which count
// differently. It is empty if the cluster is not known.
func HistoryID(server string, cluster uint64) string {
	if cluster == 0 {
		return ""
	}
	return fmt.Sprintf("%.3x", sha256.Sum256(fmt.Append(nil, server, cluster)))
}
