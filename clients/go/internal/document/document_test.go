package document

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"os"
	"reflect"
	"slices"
	"testing"
)

type vector struct {
	Name, Prefix string
	Pairs        []struct {
		Key, KeyHex, Value, ValueHex string
		IsLock                       bool
	}
	Document map[string]any
	Error    struct{ Code, Key string }
}

func fromHex(text string) string {
	data, _ := hex.DecodeString(text)
	return string(data)
}

func vectorForm(node any) any {
	value, isValue := node.(Value)
	if !isValue {
		members := map[string]any{}
		for name, member := range node.(map[string]any) {
			members[name] = vectorForm(member)
		}
		return members
	}
	kind := "json"
	switch value.Node.(type) {
	case nil:
		kind = "null"
	case bool:
		kind = "boolean"
	case string:
		kind = "string"
	case json.Number:
		kind = "number"
	}
	return []any{kind, value.Text}
}

func (v vector) check(t *testing.T, pairs []Pair) {
	root, err := Of(v.Prefix, pairs)
	if failure, hasFailed := errors.AsType[*Error](err); hasFailed {
		if failure.Code != v.Error.Code || failure.Key != cmp.Or(v.Error.Key, failure.Key) {
			t.Errorf("%s: got %s: %v", v.Name, failure.Code, err)
		}
	} else if !reflect.DeepEqual(vectorForm(root), v.Document) {
		t.Errorf("%s: got %v", v.Name, vectorForm(root))
	}
}

func TestSharedVectors(t *testing.T) {
	data, err := os.ReadFile("../../../../test/system/clients/documents.json")
	if err != nil {
		t.Fatal(err)
	}
	var file struct{ Cases []vector }
	if err := json.Unmarshal(data, &file); err != nil || len(file.Cases) == 0 {
		t.Fatal("there are no vectors", err)
	}
	for _, vector := range file.Cases {
		var pairs []Pair
		for _, pair := range vector.Pairs {
			// The server leaves out the lock entries for a cache.
			if !pair.IsLock {
				pairs = append(pairs, Pair{pair.Key + fromHex(pair.KeyHex), pair.Value + fromHex(pair.ValueHex)})
			}
		}
		vector.check(t, pairs)
		slices.Reverse(pairs)
		vector.check(t, pairs)
	}
}
