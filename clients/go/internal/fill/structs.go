package fill

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"sundial.example/kv/internal/document"
)

// field is a field of a struct. Its Index leads through embedded structs.
type field struct {
	reflect.StructField
	// where names the field in the errors about its declaration.
	where string
	// name is the name from a tag, or else the field's own name in the form max_connections.
	name string
	// isExact is true for the name of a config tag. Other names match any spelling with the same foldedName.
	isExact    bool
	foldedName string
	fill       filler
	hasDefault bool
	// defaultText is read like the text of a key. It is empty if the default is the zero value.
	defaultText string
}

var (
	separators   = strings.NewReplacer("_", "", "-", "")
	wordBoundary = regexp.MustCompile(`([a-z0-9])([A-Z])`)
)

// folded returns the form in which max_connections, max-connections and MaxConnections are equal.
func folded(name string) string { return strings.ToLower(separators.Replace(name)) }

func isSection(t reflect.Type) bool { return t.Kind() == reflect.Struct && scalarFor(t) == nil }

// fields returns the fields that a document fills. Those of an embedded struct count as the outer struct's own.
func (c *compiler) fields(t reflect.Type, outerIndex []int) (fields []field) {
	for declared := range t.Fields() {
		declared.Index = slices.Concat(outerIndex, declared.Index)
		name, isExact := nameOf(declared)
		switch {
		case name == "-":
		case name == "" && declared.Anonymous && isSection(declared.Type):
			fields = append(fields, c.fields(declared.Type, declared.Index)...)
		case declared.IsExported():
			if name == "" {
				name = strings.ToLower(wordBoundary.ReplaceAllString(declared.Name, "${1}_${2}"))
			}
			f := field{StructField: declared, where: t.Name() + "." + declared.Name, name: name, isExact: isExact, foldedName: folded(name)}
			f.fill = c.compile(declared.Type, f.where)
			if f.defaultText, f.hasDefault = declared.Tag.Lookup("default"); f.defaultText != "" {
				c.defaults = append(c.defaults, f)
			}
			fields = append(fields, f)
		}
	}
	return fields
}

// nameOf returns the name in a field's tags, or "". It ignores json:"-", which programs use to keep secrets out of output.
func nameOf(declared reflect.StructField) (name string, isExact bool) {
	if name = declared.Tag.Get("config"); name != "" {
		return name, true
	}
	name, _, _ = strings.Cut(declared.Tag.Get("json"), ",")
	if name == "-" {
		return "", false
	}
	return name, false
}

func structure(fields []field) filler {
	return func(target reflect.Value, node any) (problems []problem) {
		members, isMap := node.(map[string]any)
		if !isMap {
			return mismatch("must be a map")
		}
		spellings := make(map[string][]string, len(members))
		for name := range members {
			foldedName := folded(name)
			spellings[foldedName] = append(spellings[foldedName], name)
		}
		for index := range fields {
			field := &fields[index]
			names := spellings[field.foldedName]
			if field.isExact {
				names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name != field.name })
			}
			problems = append(problems, field.set(target.FieldByIndex(field.Index), names, members)...)
		}
		return problems
	}
}

// set fills the field from the member that has one of these names.
func (f *field) set(target reflect.Value, names []string, members map[string]any) []problem {
	if len(names) == 0 {
		return below("/"+f.name, f.setUnset(target))
	}
	slices.Sort(names)
	return below("/"+names[0], f.setMember(target, members[names[0]], names[1:]))
}

func (f *field) setMember(target reflect.Value, node any, otherNames []string) []problem {
	if len(otherNames) > 0 {
		return mismatch(fmt.Sprintf("is also set as %q", otherNames[0]))
	}
	value, hasKey := node.(document.Value)
	switch isNull := node == nil || hasKey && value.Node == nil; {
	case !isNull || f.isOptional():
		return fillMember(f.fill, target, node)
	case f.hasDefault || isSection(f.Type):
		return f.setUnset(target)
	}
	return mismatch("must not be null")
}

func (f *field) isOptional() bool {
	return f.Type.Kind() == reflect.Pointer || f.Type.Kind() == reflect.Interface
}

func (f *field) setUnset(target reflect.Value) []problem {
	switch {
	case f.defaultText != "":
		return fillMember(f.fill, target, document.Value{Node: f.defaultText, Text: f.defaultText})
	case f.hasDefault || f.isOptional():
		return nil
	case isSection(f.Type):
		// Its own fields may all have defaults.
		return f.fill(target, map[string]any{})
	}
	return mismatch("is missing")
}
