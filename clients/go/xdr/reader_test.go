package xdr

import (
	"strings"
	"testing"
)

func TestADecodingErrorNamesTheOptionThatAcceptsTheInput(t *testing.T) {
	for option, read := range map[string]func(*Reader){
		"AllowUnknownEnums":   func(r *Reader) { r.Member(false, r.Int32(), "color") },
		"AllowNonZeroPadding": func(r *Reader) { r.FixedOpaque(make([]byte, 1), "field") },
		"AllowTrailingBytes":  func(*Reader) {},
	} {
		r := NewReader([]byte("abcd"))
		read(r)
		if err := r.Finish(); err == nil || !strings.Contains(err.Error(), option) {
			t.Error(option, err)
		}
	}
}
