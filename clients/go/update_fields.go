package kv

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// maxNamedFields is how many fields an error names.
const maxNamedFields = 10

// keepingFields returns data with the fields of stored that the codec does not know (rule 17.3).
func (c Codec[T]) keepingFields(key string, stored, data []byte) ([]byte, error) {
	var lost []string
	if c.hasOwnCheck() {
		lost = c.DroppedFields(stored)
	} else if startsJSONContainer(stored) {
		data, lost = withUnknownFields(stored, data, c.rewrite)
	}
	if len(lost) == 0 {
		return data, nil
	}
	return nil, fmt.Errorf("%w: the value of %q cannot be decoded: the update would drop the fields %s; add them to the type. "+
		"If it converts them, or they should be removed, use the codec's DropUnknown",
		ErrUndecodable, key, strings.Join(lost[:min(len(lost), maxNamedFields)], ", "))
}

// keepMovedFields gives each new key of an attempt the unknown fields of the deleted value that reads the same. Call it
// when the function has returned, because the put and the deletion of a move can come in either order.
func (c Codec[T]) keepMovedFields(a *updateAttempt) error {
	if len(a.deletedValues) == 0 {
		return nil
	}
	created := slices.DeleteFunc(slices.Collect(maps.Values(a.writes)), func(pair *Pair) bool {
		return pair == nil || a.storedPair(string(pair.Key)) != nil
	})
	deleted := slices.Collect(maps.Values(a.deletedValues))
	if len(created) == 0 || !slices.ContainsFunc(deleted, c.mayHaveUnknownFields) {
		return nil
	}
	sources := map[string][][]byte{}
	for _, stored := range deleted {
		if reading, err := c.rewrite(stored); err == nil {
			sources[string(reading)] = append(sources[string(reading)], stored)
		}
	}
	for _, pair := range created {
		if reading, err := c.rewrite(pair.Value); err == nil {
			if err := c.completeMove(pair, sources[string(reading)]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c Codec[T]) completeMove(pair *Pair, sources [][]byte) error {
	data := pair.Value
	for index, stored := range sources {
		moved, err := c.keepingFields(string(pair.Key), stored, data)
		if err != nil {
			return err
		}
		if index > 0 && !bytes.Equal(moved, pair.Value) {
			return fmt.Errorf("%w: the value of %q cannot be decoded: the update has deleted several such values, "+
				"whose unknown fields differ; move each in an update of its own", ErrUndecodable, pair.Key)
		}
		pair.Value = moved
	}
	return checkPair(string(pair.Key), pair.Value)
}

func (c Codec[T]) mayHaveUnknownFields(stored []byte) bool {
	if c.hasOwnCheck() {
		return len(c.DroppedFields(stored)) > 0
	}
	if !startsJSONContainer(stored) {
		return false
	}
	reading, err := c.rewrite(stored)
	return err == nil && !bytes.Equal(reading, stored)
}

// hasOwnCheck reports whether DroppedFields replaces the search for unknown fields of JSON.
func (c Codec[T]) hasOwnCheck() bool { return c.DroppedFields != nil && !c.isJSON() }

func (c Codec[T]) isJSON() bool {
	return c.DroppedFields != nil && reflect.ValueOf(c.DroppedFields).Pointer() == c.jsonFields
}

// rewrite decodes a value and encodes the result.
func (c Codec[T]) rewrite(data []byte) ([]byte, error) {
	if c.isJSON() {
		return rewriteJSON[T](data)
	}
	return recode(data, c.Decode, c.Encode)
}

// rewriteJSON skips the checks of a write.
func rewriteJSON[T any](data []byte) ([]byte, error) {
	return recode(data, decodeJSON[T], func(value T) ([]byte, error) { return json.Marshal(&value) })
}

func recode[T any](data []byte, decode func([]byte) (T, error), encode func(T) ([]byte, error)) (_ []byte, err error) {
	// A decoder may assert the type of a field, and then rejects a marker with a panic.
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the codec panicked: %v", cause)
		}
	}()
	value, err := decode(slices.Clone(data))
	if err != nil {
		return nil, err
	}
	return encode(value)
}

func noFields([]byte) []string { return nil }
