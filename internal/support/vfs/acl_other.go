//go:build !linux

package vfs

import "errors"

func readACL(string) []byte { return nil }

func writeACL(string, []byte) error { return errors.ErrUnsupported }
