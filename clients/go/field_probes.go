package kv

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// maxSingleFields is how many fields are tested one by one. Each rejected marker costs a rewrite of the whole value.
const maxSingleFields = 32

const markerFormat = "#7305928146#%d#"

var markerPattern = regexp.MustCompile(`#7305928146#(\d+)#`)

// rewriter decodes a value and encodes the result. It fails if the codec rejects the value.
type rewriter func([]byte) ([]byte, error)

// missingField is a field or an element of the stored value that is missing after a rewrite.
type missingField struct {
	// path is, for example, "items[].note".
	path  string
	value any
	// set replaces the field in the stored value.
	set func(any)
	// keptParent is what the rewritten value has in the place of the field's object.
	keptParent map[string]any
	// outermost is the missing field that contains this one, or the field itself.
	outermost *missingField
}

func fieldPath(parent, name string) string { return strings.TrimPrefix(parent+"."+name, ".") }

func newMissingField(path string, value any, set func(any), keptParent map[string]any) *missingField {
	field := &missingField{path: path, value: value, set: set, keptParent: keptParent}
	field.outermost = field
	return field
}

// missingFields returns the outermost fields of stored that kept lacks.
func missingFields(stored, kept any, path string) (found []*missingField) {
	switch stored := stored.(type) {
	case map[string]any:
		keptFields, _ := kept.(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(stored)) {
			if keptField, isKept := keptFields[name]; isKept {
				found = append(found, missingFields(stored[name], keptField, fieldPath(path, name))...)
			} else {
				set := func(value any) { stored[name] = value }
				found = append(found, newMissingField(fieldPath(path, name), stored[name], set, keptFields))
			}
		}
	case []any:
		keptElements, _ := kept.([]any)
		for index, element := range stored {
			if index < len(keptElements) {
				found = append(found, missingFields(element, keptElements[index], path+"[]")...)
			} else {
				found = append(found, newMissingField(path+"[]", element, func(value any) { stored[index] = value }, nil))
			}
		}
	}
	return found
}

// fieldProbes finds out whether a codec reads a field that it does not write back (rule 17.3). It may rename such a
// field, or omit it when it is empty. It then either rejects a marker text in the field's place, or passes the marker on.
// Unlike the decoder's own check for unknown fields, this sees through an UnmarshalJSON method, and works for any codec.
type fieldProbes struct {
	stored  any
	rewrite rewriter
}

// unknownAmong returns the fields that the codec ignores, also inside the others. With isQuick, it returns many fields
// without testing them.
func (p fieldProbes) unknownAmong(fields []*missingField, isQuick bool) (unknown []*missingField) {
	for len(fields) > 0 {
		isMany := len(fields) > maxSingleFields
		if isMany && isQuick {
			return append(unknown, fields...)
		}
		groups := slices.Collect(slices.Chunk(fields, 1))
		if isMany {
			groups = groupsOf(fields)
		}
		ignored := map[*missingField]bool{}
		p.findIgnored(groups, ignored)
		var inner []*missingField
		for _, field := range fields {
			if ignored[field] {
				unknown = append(unknown, field)
			} else {
				inner = append(inner, field.fieldsInside()...)
			}
		}
		fields = inner
	}
	return unknown
}

// findIgnored tests all groups at once, and halves them after a rejection.
func (p fieldProbes) findIgnored(groups [][]*missingField, ignored map[*missingField]bool) {
	fields := slices.Concat(groups...)
	rewritten, err := p.rewriteWithMarkers(fields)
	if err != nil {
		if half := len(groups) / 2; half > 0 {
			p.findIgnored(groups[:half], ignored)
			p.findIgnored(groups[half:], ignored)
		}
		return
	}
	passed := map[string]bool{}
	for _, match := range markerPattern.FindAllSubmatch(rewritten, -1) {
		passed[string(match[1])] = true
	}
	for index, field := range fields {
		ignored[field] = !passed[strconv.Itoa(index)]
	}
}

func (p fieldProbes) rewriteWithMarkers(fields []*missingField) ([]byte, error) {
	for index, field := range fields {
		field.set(fmt.Sprintf(markerFormat, index))
	}
	// The value was parsed from JSON, so it can be encoded.
	marked, _ := json.Marshal(p.stored)
	for _, field := range fields {
		field.set(field.value)
	}
	return p.rewrite(marked)
}

// groupsOf groups the same field of a list's elements. A codec omits empty values for another reason than others.
func groupsOf(fields []*missingField) (groups [][]*missingField) {
	indexes := map[string]int{}
	for _, field := range fields {
		key := fmt.Sprint(isEmptyJSON(field.value), field.path)
		if _, exists := indexes[key]; !exists {
			indexes[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[indexes[key]] = append(groups[indexes[key]], field)
	}
	return groups
}

func isEmptyJSON(value any) bool {
	switch value := value.(type) {
	case map[string]any:
		return len(value) == 0
	case []any:
		return len(value) == 0
	}
	return value == nil || value == false || value == "" || value == json.Number("0")
}

// fieldsInside returns the fields inside a field that the codec reads, unless it has written them all back under
// another name.
func (f *missingField) fieldsInside() []*missingField {
	inner := missingFields(f.value, nil, f.path)
	if len(inner) == 0 {
		return nil
	}
	for _, sibling := range f.keptParent {
		if reflect.DeepEqual(sibling, f.value) {
			return nil
		}
	}
	for _, field := range inner {
		field.outermost = f.outermost
	}
	return inner
}
