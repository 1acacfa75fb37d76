//go:build !unix

package ports

import "errors"

// hasSocketCalls says that readSocket and writeSocket work.
const hasSocketCalls = false

// readSocket is never called.
func readSocket(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

// writeSocket writes nothing, so that the caller uses an ordinary write.
func writeSocket(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }
