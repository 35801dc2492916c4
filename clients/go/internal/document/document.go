// Package document rebuilds a document from the keys under a prefix, as docs/reference/documents.md specifies.
//
// A node of a document is a map[string]any or a Value. Inside a Value, it is nil, a bool, a string, a json.Number, a
// []any or a map[string]any.
package document

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	maxDepth  = 64
	marksName = ".sundial-types"
)

var (
	booleans = map[string]bool{"true": true, "True": true, "TRUE": true, "false": false, "False": false, "FALSE": false}
	marksKey = regexp.MustCompile(`\.sundial-types(\.[0-9]+)?$`)
)

// IsMarksKey reports whether a key holds marks instead of data.
func IsMarksKey(key []byte) bool { return marksKey.Match(key) }

// Pair has a whole key, including the document's prefix.
type Pair struct{ Key, Value string }

// Value is the value of one key.
type Value struct {
	// Node is the value with the type that the document gives it.
	Node any
	// Text is the stored text.
	Text string
}

// Error means that the keys form no document. It contains no value, because values can be secret.
type Error struct{ Code, Key, problem string }

func (e *Error) Error() string { return fmt.Sprintf("the key %q %s", e.Key, e.problem) }

// marks has the mark of each name, for each directory.
type marks map[string]map[string]string

// Of returns the document of the pairs under a prefix, which must not include lock entries.
func Of(prefix string, pairs []Pair) (map[string]any, error) {
	values, marks, err := valuesAndMarks(pairs)
	if err != nil {
		return nil, err
	}
	root := map[string]any{}
	for _, pair := range values {
		parent, nameAt, err := findParent(root, pair.Key, len(prefix), marks)
		if err != nil {
			return nil, err
		}
		name := pair.Key[nameAt:]
		mark, isMarked := marks[pair.Key[:nameAt]][name]
		isFolder := name == "" && pair.Value == "" && !isMarked
		switch {
		case parent[name] != nil:
			if err := requirePlaceholder(pair.Key, pair.Value); err != nil {
				return nil, err
			}
		case !isFolder:
			parent[name] = Value{Typed(pair.Value, mark), pair.Value}
		}
	}
	return root, nil
}

func valuesAndMarks(pairs []Pair) ([]Pair, marks, error) {
	values := make([]Pair, 0, len(pairs))
	marks := marks{}
	for _, pair := range pairs {
		if !utf8.ValidString(pair.Key) || !utf8.ValidString(pair.Value) {
			return nil, nil, &Error{"NOT_TEXT", pair.Key, "or its value is not UTF-8 text; keep binary data under another prefix"}
		}
		if !strings.Contains(pair.Key, marksName) || !marksKey.MatchString(pair.Key) {
			values = append(values, pair)
		} else if !marks.add(pair.Key[:strings.LastIndex(pair.Key, marksName)], pair.Value) {
			return nil, nil, &Error{"INVALID_MARKS", pair.Key, "must hold a JSON object of strings; delete it, and import the document again"}
		}
	}
	return values, marks, nil
}

func (m marks) add(directory, text string) (isValid bool) {
	parsed, isValid := parseJSON(text).(map[string]any)
	if m[directory] == nil {
		m[directory] = map[string]string{}
	}
	for name, mark := range parsed {
		if m[directory][name], isValid = mark.(string); !isValid {
			break
		}
	}
	return isValid
}

// findParent returns the map that gets the key's value, and the position of the last name. It adds missing maps.
func findParent(parent map[string]any, key string, start int, marks marks) (map[string]any, int, error) {
	for range maxDepth {
		end := nameEnd(key, start, marks[key[:start]])
		if end == len(key) {
			return parent, start, nil
		}
		name := key[start:end]
		if value, isValue := parent[name].(Value); isValue {
			if err := requirePlaceholder(key[:end], value.Text); err != nil {
				return nil, 0, err
			}
		}
		inner, isMap := parent[name].(map[string]any)
		if !isMap {
			inner = map[string]any{}
			parent[name] = inner
		}
		parent = inner
		start = end + 1
	}
	return nil, 0, &Error{"TOO_DEEP", key, fmt.Sprintf("is nested more than %d levels deep", maxDepth)}
}

// nameEnd returns the position of the next slash, unless the directory has a mark for a longer name.
func nameEnd(key string, start int, marked map[string]string) int {
	slash := strings.IndexByte(key[start:], '/')
	if slash < 0 {
		return len(key)
	}
	shortest := start + slash
	for end := len(key); marked != nil && end > shortest; end = strings.LastIndexByte(key[:end], '/') {
		if _, isMarked := marked[key[start:end]]; isMarked {
			return end
		}
	}
	return shortest
}

// requirePlaceholder lets a null or an empty map give way to keys below it. Any other value would be lost.
func requirePlaceholder(key, text string) error {
	if text == "" || text == "{}" {
		return nil
	}
	return &Error{"VALUE_AND_MAP", key, fmt.Sprintf("has a value, and there are also keys under %q; delete the value or those keys", key+"/")}
}

// Typed returns a stored text with its type.
func Typed(text, mark string) any {
	if text == "" && mark == "null" {
		return nil
	}
	if text == "" || mark == "string" {
		return text
	}
	if boolean, isBoolean := booleans[text]; isBoolean {
		return boolean
	}
	if (text[0] == '-' || isDigit(text[0])) && isDigit(text[len(text)-1]) && json.Valid([]byte(text)) {
		// Text that overflows a float, such as the commit id 61e9540, is no number.
		if _, err := strconv.ParseFloat(text, 64); err == nil {
			return json.Number(text)
		}
	}
	if text[0] == '[' || text[0] == '{' {
		if parsed := parseJSON(text); parsed != nil {
			return parsed
		}
	}
	return text
}

func isDigit(character byte) bool { return '0' <= character && character <= '9' }

// parseJSON keeps the text of numbers. It returns nil if the text is not JSON.
func parseJSON(text string) (node any) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if !json.Valid([]byte(text)) || decoder.Decode(&node) != nil {
		return nil
	}
	return node
}
