package kv

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"maps"
	"reflect"
	"slices"
	"sync"
)

// storedPart is a part of the stored value that the new value may need: a missing field, or a list that has some.
type storedPart struct {
	// location has the names that lead to its place in the new value.
	location []string
	value    any
	fields   []*missingField
	// isInChangedObject is true if the update has changed the object that holds the part.
	isInChangedObject bool
}

// probeRounds are the tests that leave out the parts which the codec reads. Carrying such a part is usually harmless, so
// the costly tests of a large value run only if it has changed what the codec reads.
var probeRounds = []struct{ isQuick, onlyChanged bool }{{isQuick: true}, {onlyChanged: true}, {}}

// withUnknownFields returns data with the fields of stored JSON that the codec does not know, and with the stored spelling
// of all names (rule 17.3). If that is impossible, it returns the paths of the fields that have no place in data.
func withUnknownFields(storedData, data []byte, rewrite rewriter) (merged []byte, lost []string) {
	keptData, err := rewrite(storedData)
	// A caller that could not decode the value replaces it on purpose.
	if err != nil || bytes.Equal(storedData, keptData) || !startsJSONContainer(keptData) {
		return data, nil
	}
	stored, kept := parseJSON(storedData), parseJSON(keptData)
	if len(missingFields(stored, kept, "")) == 0 || !json.Valid(storedData) || !json.Valid(data) {
		return data, nil
	}
	names := newSpelling()
	if conflicts := names.learn(stored, kept, ""); len(conflicts) > 0 {
		return nil, slices.Compact(conflicts)
	}
	next := parseJSON(data)
	names.apply(kept)
	isRespelled := names.apply(next)
	var places comparison
	places.visit(stored, kept, next, nil, "")
	places.unplaced = append(places.unplaced, fieldsOfMovedObjects(stored, kept, next)...)
	probes := fieldProbes{stored, rewrite}
	if unknown := probes.unknownAmong(places.unplaced, false); len(unknown) > 0 {
		return nil, pathsOf(unknown)
	}
	for _, round := range probeRounds {
		lost = pathsOf(places.dropKnownParts(probes, round.isQuick, round.onlyChanged))
		if len(places.parts) == 0 && !isRespelled {
			return data, nil
		}
		// The value was parsed from JSON, so it can be encoded.
		merged, _ = json.Marshal(withParts(next, places.parts))
		if isReadAlike(merged, data, rewrite) {
			return merged, nil
		}
		next = parseJSON(data)
		names.apply(next)
	}
	if len(lost) == 0 {
		// The codec tells the two spellings apart, so the stored one is another field.
		lost = pathsOf(missingFields(stored, parseJSON(keptData), ""))
	}
	return nil, lost
}

// unknownFields returns the paths of the fields of data that the codec does not know.
func unknownFields(data []byte, rewrite rewriter) []string {
	kept, err := rewrite(data)
	if err != nil {
		return nil
	}
	stored := parseJSON(data)
	return pathsOf(fieldProbes{stored, rewrite}.unknownAmong(missingFields(stored, parseJSON(kept), ""), false))
}

func startsJSONContainer(data []byte) bool {
	kind := jsontext.Value(data).Kind()
	return kind == '{' || kind == '['
}

// comparison finds the places in the new value for the fields that the codec does not write back.
type comparison struct {
	parts []storedPart
	// unplaced has the fields in the lists that the update has changed, whose elements cannot be matched.
	unplaced []*missingField
}

// visit compares one place in the stored value, in that value as the codec writes it back, and in the new value. A value
// that the update has removed, or replaced by another kind of value, takes its fields with it.
func (c *comparison) visit(stored, kept, next any, location []string, path string) {
	switch next := next.(type) {
	case map[string]any:
		keptFields, _ := kept.(map[string]any)
		if fields, isObject := stored.(map[string]any); isObject {
			c.visitObject(fields, keptFields, next, location, path)
		} else if keptFields != nil {
			c.unplaced = append(c.unplaced, missingFields(stored, nil, path)...)
		}
	case []any:
		keptElements, isKeptAsList := kept.([]any)
		if elements, isList := stored.([]any); isList {
			c.visitList(elements, keptElements, next, location, path)
		} else if isKeptAsList {
			c.unplaced = append(c.unplaced, missingFields(stored, nil, path)...)
		}
	}
}

func (c *comparison) visitObject(stored, kept, next map[string]any, location []string, path string) {
	isChanged := sync.OnceValue(func() bool { return !reflect.DeepEqual(kept, next) })
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		inner := append(slices.Clip(location), name)
		keptField, isKept := kept[name]
		if nextField, exists := next[name]; exists {
			c.visit(stored[name], keptField, nextField, inner, fieldPath(path, name))
		} else if !isKept {
			field := newMissingField(fieldPath(path, name), stored[name], func(value any) { stored[name] = value }, kept)
			c.parts = append(c.parts, storedPart{inner, stored[name], []*missingField{field}, isChanged()})
		}
	}
}

// visitList leaves the stored elements as they are, if the update has at most appended others.
func (c *comparison) visitList(stored, kept, next []any, location []string, path string) {
	fields := missingFields(stored, kept, path)
	switch {
	case len(fields) == 0:
	case len(next) >= len(kept) && slices.EqualFunc(kept, next[:len(kept)], reflect.DeepEqual):
		c.parts = append(c.parts, storedPart{location, slices.Concat(stored, next[len(kept):]), fields, len(next) > len(kept)})
	case len(next) > 0:
		c.unplaced = append(c.unplaced, fields...)
	}
}

// dropKnownParts removes the parts in which the codec reads every field, and returns the unknown fields of the others.
func (c *comparison) dropKnownParts(probes fieldProbes, isQuick, onlyChanged bool) []*missingField {
	isSelected := func(part storedPart) bool { return part.isInChangedObject || !onlyChanged }
	var fields []*missingField
	for _, part := range c.parts {
		if isSelected(part) {
			fields = append(fields, part.fields...)
		}
	}
	unknown := probes.unknownAmong(fields, isQuick)
	isNeeded := map[*missingField]bool{}
	for _, field := range unknown {
		isNeeded[field.outermost] = true
	}
	c.parts = slices.DeleteFunc(c.parts, func(part storedPart) bool {
		return isSelected(part) && !slices.ContainsFunc(part.fields, func(field *missingField) bool { return isNeeded[field] })
	})
	return unknown
}

// withParts adds the parts to value, which it modifies.
func withParts(value any, parts []storedPart) any {
	root := map[string]any{"value": value}
	for _, part := range parts {
		parent, name := root, "value"
		for _, step := range part.location {
			parent, name = parent[name].(map[string]any), step
		}
		parent[name] = part.value
	}
	return root["value"]
}

// isReadAlike checks that the carried fields do not change what the codec reads, as the old name of a renamed field could.
func isReadAlike(merged, data []byte, rewrite rewriter) bool {
	first, err := rewrite(merged)
	if err != nil {
		return false
	}
	if bytes.Equal(first, data) {
		return true
	}
	second, err := rewrite(data)
	return err == nil && isSameJSON(first, second)
}

func pathsOf(fields []*missingField) []string {
	paths := mapSlice(fields, func(field *missingField) string { return field.path })
	slices.Sort(paths)
	return slices.Compact(paths)
}
