//go:build go1.27 && goexperiment.jsonv2

package kv

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
)

// hasReplacedBytes reports whether json.Marshal has replaced invalid UTF-8 in value. Its output does not distinguish
// that from a replacement character in the value, so a value with that character is encoded once more, strictly.
func hasReplacedBytes(value any, encoded, _ []byte) bool {
	if !bytes.Contains(encoded, []byte("\ufffd")) {
		return false
	}
	_, err := jsonv2.Marshal(value, json.DefaultOptionsV1(), jsontext.AllowInvalidUTF8(false))
	return err != nil
}
