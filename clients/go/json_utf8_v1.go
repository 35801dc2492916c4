//go:build !(go1.27 && goexperiment.jsonv2)

package kv

import "bytes"

// hasReplacedBytes reports whether json.Marshal has replaced invalid UTF-8. Before Go 1.27, it writes an escape
// sequence for that, which disappears when the value is decoded and encoded again.
func hasReplacedBytes(_ any, encoded, again []byte) bool {
	return !bytes.Equal(encoded, again) && bytes.Contains(bytes.ReplaceAll(encoded, []byte(`\\`), nil), []byte(`\ufffd`))
}
