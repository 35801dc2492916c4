package kv

import (
	"maps"
	"slices"
	"strings"
)

// spelling has the stored names at one place in a value that a type writes back in another case, as a struct without
// tags does. The elements of a list share one spelling.
type spelling struct {
	// storedNames maps the lower case of each stored name that is not written back to that name.
	storedNames map[string]string
	// inner has the spelling inside each field, by its stored name. The elements of a list have the name "".
	inner map[string]*spelling
}

func newSpelling() *spelling {
	return &spelling{storedNames: map[string]string{}, inner: map[string]*spelling{}}
}

// learn compares a stored value with its rewritten form. It returns the paths of the names that share their field with
// another stored name, so that only one of their values was read.
func (s *spelling) learn(stored, kept any, path string) (conflicts []string) {
	switch stored := stored.(type) {
	case map[string]any:
		keptFields, _ := kept.(map[string]any)
		keptNames := map[string]string{}
		for name := range keptFields {
			keptNames[strings.ToLower(name)] = name
		}
		isTaken := map[string]bool{}
		for _, name := range slices.Sorted(maps.Keys(stored)) {
			keptField, isKept := keptFields[name]
			if lower := strings.ToLower(name); !isKept {
				s.storedNames[lower] = name
				if keptName, isRenamed := keptNames[lower]; isRenamed {
					if _, isStored := stored[keptName]; isStored || isTaken[lower] {
						conflicts = append(conflicts, fieldPath(path, name))
					}
					keptField, isTaken[lower] = keptFields[keptName], true
				}
			}
			conflicts = append(conflicts, s.learnInside(name, stored[name], keptField, fieldPath(path, name))...)
		}
	case []any:
		keptElements, _ := kept.([]any)
		for index := range min(len(stored), len(keptElements)) {
			conflicts = append(conflicts, s.learnInside("", stored[index], keptElements[index], path+"[]")...)
		}
	}
	return conflicts
}

func (s *spelling) learnInside(name string, stored, kept any, path string) []string {
	switch kept.(type) {
	case map[string]any, []any:
		if s.inner[name] == nil {
			s.inner[name] = newSpelling()
		}
		return s.inner[name].learn(stored, kept, path)
	}
	return nil
}

// apply gives the names in value their stored spelling, and reports whether it has changed any.
func (s *spelling) apply(value any) (isChanged bool) {
	if s == nil {
		return false
	}
	switch value := value.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			storedName, isMissing := s.storedNames[strings.ToLower(name)]
			if _, exists := value[storedName]; isMissing && !exists {
				value[storedName] = value[name]
				delete(value, name)
				name, isChanged = storedName, true
			}
			isChanged = s.inner[name].apply(value[name]) || isChanged
		}
	case []any:
		for _, element := range value {
			isChanged = s.inner[""].apply(element) || isChanged
		}
	}
	return isChanged
}
