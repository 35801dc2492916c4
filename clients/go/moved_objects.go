package kv

import (
	"encoding/json"
	"reflect"
)

// fieldsOfMovedObjects returns the missing fields of each object that has left its place in a value, and appears in
// another (rule 17.3). JSON does not show whether such an object has moved, or whether another was edited to read the
// same, so its unknown fields have no certain place.
func fieldsOfMovedObjects(stored, kept, next any) []*missingField {
	arrived := arrivals{}
	arrived.add(kept, next)
	return arrived.fieldsFrom(stored, kept, next, "")
}

// arrivals has the JSON of each object with fields that differs from what its place had.
type arrivals map[string]bool

func (a arrivals) add(kept, next any) {
	if reflect.DeepEqual(kept, next) {
		return
	}
	switch next := next.(type) {
	case map[string]any:
		a[jsonOfParsed(next)] = len(next) > 0
		for name, member := range next {
			a.add(fieldOf(kept, name), member)
		}
	case []any:
		for index, element := range next {
			a.add(elementOf(kept, index), element)
		}
	}
}

func (a arrivals) fieldsFrom(stored, kept, next any, path string) (fields []*missingField) {
	// The elements of a list that still has some are never matched by their place.
	if elements, _ := next.([]any); len(elements) > 0 || reflect.DeepEqual(kept, next) {
		return nil
	}
	switch kept := kept.(type) {
	case map[string]any:
		if a[jsonOfParsed(kept)] {
			return missingFields(stored, kept, path)
		}
		for name, member := range kept {
			fields = append(fields, a.fieldsFrom(fieldOf(stored, name), member, fieldOf(next, name), fieldPath(path, name))...)
		}
	case []any:
		for index, element := range kept {
			fields = append(fields, a.fieldsFrom(elementOf(stored, index), element, nil, path+"[]")...)
		}
	}
	return fields
}

func fieldOf(value any, name string) any {
	fields, _ := value.(map[string]any)
	return fields[name]
}

func elementOf(value any, index int) any {
	if elements, _ := value.([]any); index < len(elements) {
		return elements[index]
	}
	return nil
}

// jsonOfParsed encodes a value that was parsed from JSON, which cannot fail.
func jsonOfParsed(value any) string {
	data, _ := json.Marshal(value)
	return string(data)
}
