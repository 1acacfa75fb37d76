package api

import "time"

// Stamp converts a time to JSON's type. 0 stands for no time. So does a year that JSON does not allow: a snapshot of
// ZooKeeper may have any time, and encoding it would end the list.
func Stamp(ms int64) time.Time {
	t := time.UnixMilli(ms).UTC()
	if ms == 0 || t.Year() < 1 || t.Year() > 9999 {
		return time.Time{}
	}
	return t
}
