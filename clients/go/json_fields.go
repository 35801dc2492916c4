package kv

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	// fieldProbe is the text that replaces a field, to find out whether a type reads that field.
	fieldProbe       = "#7305928146#"
	maxDroppedFields = 10
	// Each probe recodes the whole value, and each entry of a map has paths of its own. So the probes that find no loss
	// are limited at each depth.
	maxProbesPerName  = 8
	maxProbesPerDepth = 100
)

// droppedJSONFields returns the paths of at most ten fields that data loses when it is decoded into a T and encoded
// again, such as "items[].note" (rule 17.3). A field that T knows but leaves out, as with omitempty, is not lost. Such
// a field is recognized by a probe in its place, which T either rejects or passes on. Unlike the decoder's own check for
// unknown fields, this also sees through an UnmarshalJSON method.
func droppedJSONFields[T any](data []byte) []string {
	return fieldsDroppedBy(recoder(func(value T) ([]byte, error) { return json.Marshal(&value) }, decodeJSON[T]), data)
}

// droppedFields names the fields of a stored value that the codec ignores.
func (c Codec[T]) droppedFields(data []byte) []string {
	if c.DroppedFields != nil {
		return c.DroppedFields(data)
	}
	if !isJSONContainer(data) {
		return nil
	}
	rewrite := recoder(c.Encode, c.Decode)
	if kept, err := rewrite(data); err != nil || !isJSONContainer(kept) {
		return nil
	}
	return fieldsDroppedBy(rewrite, data)
}

func noFields([]byte) []string { return nil }

func isJSONContainer(data []byte) bool {
	kind := jsontext.Value(data).Kind()
	return (kind == '{' || kind == '[') && json.Valid(data)
}

// recoder returns a function that decodes a value and encodes the result.
func recoder[T any](encode func(T) ([]byte, error), decode func([]byte) (T, error)) func([]byte) ([]byte, error) {
	return func(data []byte) (_ []byte, err error) {
		// A decoder may assert the type of a field, and then rejects a probe with a panic.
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
}

func fieldsDroppedBy(rewrite func([]byte) ([]byte, error), data []byte) []string {
	kept, err := rewrite(data)
	// A caller that could not decode the value replaces it on purpose.
	if err != nil || bytes.Equal(data, kept) {
		return nil
	}
	search := fieldSearch{
		stored: parseJSON(data), rewrite: rewrite,
		isIgnoredByPath: map[string]bool{}, probesByName: map[fieldName]int{}, probesByDepth: map[int]int{},
	}
	search.visit(search.stored, parseJSON(kept), "", 0)
	return search.dropped
}

type fieldSearch struct {
	stored  any
	rewrite func([]byte) ([]byte, error)
	// The elements of an array share a path, so that a long array needs only one probe for each field.
	isIgnoredByPath map[string]bool
	// These count the probes that have found no loss.
	probesByName  map[fieldName]int
	probesByDepth map[int]int
	dropped       []string
}

// fieldName is the last part of a path. An array's element has no name.
type fieldName struct {
	name  string
	depth int
}

// visit compares a part of the stored value with the same part of the rewritten value, which is nil if it is missing.
func (s *fieldSearch) visit(stored, kept any, path string, depth int) {
	switch stored := stored.(type) {
	case map[string]any:
		keptFields, _ := kept.(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(stored)) {
			fieldPath := strings.TrimPrefix(path+"."+name, ".")
			keptField, isKept := keptFields[name]
			if isKept || !s.isDropped(fieldPath, fieldName{name, depth}, stored[name], func(value any) { stored[name] = value }) {
				s.visit(stored[name], keptField, fieldPath, depth+1)
			}
		}
	case []any:
		keptElements, _ := kept.([]any)
		for index, element := range stored {
			if index < len(keptElements) {
				s.visit(element, keptElements[index], path+"[]", depth+1)
			} else if !s.isDropped(path+"[]", fieldName{"", depth}, element, func(value any) { stored[index] = value }) {
				s.visit(element, nil, path+"[]", depth+1)
			}
		}
	}
}

// isDropped probes a field that the rewritten value lacks, and records its path if the type ignores it.
func (s *fieldSearch) isDropped(path string, field fieldName, value any, set func(any)) bool {
	if len(s.dropped) == maxDroppedFields {
		return true
	}
	if isIgnored, isKnown := s.isIgnoredByPath[path]; isKnown {
		return isIgnored
	}
	if s.probesByName[field] == maxProbesPerName || s.probesByDepth[field.depth] == maxProbesPerDepth {
		return false
	}
	set(fieldProbe)
	// The value was parsed from JSON, so it can be encoded.
	probed, _ := json.Marshal(s.stored)
	set(value)
	rewritten, err := s.rewrite(probed)
	isIgnored := err == nil && !bytes.Contains(rewritten, []byte(fieldProbe))
	s.isIgnoredByPath[path] = isIgnored
	if isIgnored {
		s.dropped = append(s.dropped, path)
	} else {
		s.probesByName[field]++
		s.probesByDepth[field.depth]++
	}
	return isIgnored
}
