//go:build !linux

package zkfile

func isOpenForWriting(string) bool { return false }
