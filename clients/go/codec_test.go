package kv

import (
	"math"
	"testing"
	"time"
)

func TestJSONRejectsValuesThatWouldBeReadBackDifferently(t *testing.T) {
	for _, value := range []any{math.NaN(), "\xff", map[string]int{"\xff": 1}, int64(1<<53 + 1)} {
		if data, err := JSON[any]().Encode(value); err == nil {
			t.Errorf("%#v was stored as %s", value, data)
		}
	}
	unsorted := struct{ B, A string }{`\ufffd`, "\ufffd"}
	for _, value := range []any{nil, 1, 0.1, time.Now(), unsorted} {
		if _, err := JSON[any]().Encode(value); err != nil {
			t.Errorf("%#v was rejected: %v", value, err)
		}
	}
}
