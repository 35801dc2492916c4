//go:build !linux

package oncrpc

import "bytes"

// moveOut only copies. Outside Linux, the server does not measure its memory, so it is never short.
func moveOut(source []byte) []byte { return bytes.Clone(source) }
