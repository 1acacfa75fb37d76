package host

// Quota returns the quota in bytes for a flag. If the flag is 0, that is a quarter of the memory: both quotas and their
// history then fit easily. If the flag is negative, there is no limit, which is 0.
func Quota(flag, memory int64) int64 {
	switch {
	case flag > 0:
		return flag
	case flag < 0:
		return 0
	}
	return memory / 4
}
