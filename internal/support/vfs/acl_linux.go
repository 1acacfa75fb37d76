package vfs

import "syscall"

const aclAttribute = "system.posix_acl_access"

// readACL returns the POSIX ACL of a file, or nil.
func readACL(name string) []byte {
	const attributeBytesMax = 64 << 10
	acl := make([]byte, attributeBytesMax)
	n, err := syscall.Getxattr(name, aclAttribute, acl)
	if err != nil {
		return nil
	}
	return acl[:n]
}

// writeACL sets the POSIX ACL of a file. An empty one removes it.
func writeACL(name string, acl []byte) error { return syscall.Setxattr(name, aclAttribute, acl, 0) }
