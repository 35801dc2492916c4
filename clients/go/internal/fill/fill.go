// Package fill fills a struct from a document. A type is examined once, and yields a function for each of its parts.
//
// No message of this package contains a value, which may be a secret (rule 21.3).
package fill

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"sundial.example/kv/internal/document"
)

const maxProblemsShown = 10

// filler stores a node other than a document.Value in a target that has its zero value. It returns the places where the
// node does not fit.
type filler func(target reflect.Value, node any) []problem

type problem struct {
	// path has the form "/db/hosts[0]".
	path string
	text string
	// cause is the error of the program's own validation.
	cause error
}

func mismatch(text string) []problem { return []problem{{text: text}} }

func below(step string, problems []problem) []problem {
	for index := range problems {
		problems[index].path = step + problems[index].path
	}
	return problems
}

// Mismatch lists the places where a document does not fit its type.
type Mismatch struct {
	keyOf    func(path string) string
	problems []problem
}

func (m *Mismatch) Error() string { return m.describe(true) }

// Summary leaves out the errors of Validate methods, which may quote a value.
func (m *Mismatch) Summary() string { return m.describe(false) }

// Unwrap returns the errors of Validate methods.
func (m *Mismatch) Unwrap() (causes []error) {
	for _, problem := range m.problems {
		if problem.cause != nil {
			causes = append(causes, problem.cause)
		}
	}
	return causes
}

func (m *Mismatch) describe(withCauses bool) string {
	var lines []string
	for _, problem := range m.problems[:min(len(m.problems), maxProblemsShown)] {
		line := fmt.Sprintf("%q %s", m.keyOf(strings.TrimPrefix(problem.path, "/")), problem.text)
		if withCauses && problem.cause != nil {
			line += ": " + problem.cause.Error()
		}
		lines = append(lines, line)
	}
	if hidden := len(m.problems) - len(lines); hidden > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", hidden))
	}
	return strings.Join(lines, "; ")
}

// Func makes a T from a document. For its errors, keyOf adds the prefix to a path such as "db/hosts[0]".
type Func[T any] func(root map[string]any, keyOf func(path string) string) (T, error)

// For fails if T has a part that no document can fill.
func For[T any]() (Func[T], error) {
	c := compiler{fillers: map[reflect.Type]filler{}}
	fill := c.compile(reflect.TypeFor[T](), "the type of the settings")
	if err := c.check(); err != nil {
		return nil, err
	}
	return func(root map[string]any, keyOf func(string) string) (T, error) {
		var value, zero T
		if problems := fill(reflect.ValueOf(&value).Elem(), root); problems != nil {
			return zero, &Mismatch{keyOf, problems}
		}
		return value, nil
	}, nil
}

type compiler struct {
	fillers map[reflect.Type]filler
	errs    []error
	// defaults are checked at the end, when the fillers of recursive types are complete.
	defaults []field
}

func (c *compiler) check() error {
	if c.errs != nil {
		return errors.Join(c.errs...)
	}
	for _, field := range c.defaults {
		if problems := field.setUnset(reflect.New(field.Type).Elem()); problems != nil {
			return fmt.Errorf("the default of %s %s", field.where, problems[0].text)
		}
	}
	return nil
}

// compile returns the filler of a type. where names the field, for the error about an unsupported type.
func (c *compiler) compile(t reflect.Type, where string) filler {
	if c.fillers[t] == nil {
		// The type may contain itself.
		c.fillers[t] = func(target reflect.Value, node any) []problem { return c.fillers[t](target, node) }
		c.fillers[t] = validated(t, c.byKind(t, where))
	}
	return c.fillers[t]
}

func (c *compiler) byKind(t reflect.Type, where string) filler {
	if fill := scalarFor(t); fill != nil {
		return fill
	}
	switch {
	case t.Kind() == reflect.Struct:
		return structure(c.fields(t, nil))
	case t.Kind() == reflect.Pointer:
		return pointer(c.compile(t.Elem(), where))
	case t.Kind() == reflect.Slice || t.Kind() == reflect.Array:
		return list(c.compile(t.Elem(), where))
	case t.Kind() == reflect.Map && scalarFor(t.Key()) != nil:
		return mapping(c.compile(t.Key(), where), c.compile(t.Elem(), where))
	case t.Kind() == reflect.Interface && t.NumMethod() == 0:
		return plain
	}
	c.errs = append(c.errs, fmt.Errorf(`%s contains a %s, which settings cannot fill; tag the field with config:"-"`, where, t))
	return nil
}

type validator interface{ Validate() error }

// validated calls the type's Validate method, if it has one, after a value has been filled.
func validated(t reflect.Type, fill filler) filler {
	if !reflect.PointerTo(t).Implements(reflect.TypeFor[validator]()) {
		return fill
	}
	return func(target reflect.Value, node any) []problem {
		if problems := fill(target, node); problems != nil {
			return problems
		}
		if err := recovering(target.Addr().Interface().(validator).Validate); err != nil {
			return []problem{{text: "is rejected by " + t.Name() + ".Validate", cause: err}}
		}
		return nil
	}
}

// recovering turns a panic of the program's own code into an error, so that a bad value does not end every instance.
func recovering(call func() error) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("panic: %v", reason)
		}
	}()
	return call()
}

// fillMember fills a member of a map. A value that has its own key gets a second reading (rule 21.5).
func fillMember(fill filler, target reflect.Value, node any) []problem {
	value, hasKey := node.(document.Value)
	if !hasKey {
		return fill(target, node)
	}
	first := fill(target, value.Node)
	if first == nil || value.Text == "" {
		return first
	}
	target.SetZero()
	if _, isString := value.Node.(string); !isString {
		if fill(target, value.Text) == nil {
			return nil
		}
		return first
	}
	second := document.Typed(value.Text, "")
	if _, isString := second.(string); isString {
		return first
	}
	return fill(target, second)
}

func pointer(fill filler) filler {
	return func(target reflect.Value, node any) []problem {
		if node == nil {
			return nil
		}
		target.Set(reflect.New(target.Type().Elem()))
		return fill(target.Elem(), node)
	}
}

func list(fillItem filler) filler {
	return func(target reflect.Value, node any) (problems []problem) {
		items, isList := node.([]any)
		if !isList {
			return mismatch("must be a list")
		}
		if target.Kind() == reflect.Slice {
			target.Set(reflect.MakeSlice(target.Type(), len(items), len(items)))
		} else if len(items) != target.Len() {
			return mismatch(fmt.Sprintf("must be a list of %d items", target.Len()))
		}
		for index, item := range items {
			if found := fillItem(target.Index(index), item); found != nil {
				problems = append(problems, below(fmt.Sprintf("[%d]", index), found)...)
			}
		}
		return problems
	}
}

func mapping(fillKey, fillValue filler) filler {
	return func(target reflect.Value, node any) (problems []problem) {
		members, isMap := node.(map[string]any)
		if !isMap {
			return mismatch("must be a map")
		}
		target.Set(reflect.MakeMapWithSize(target.Type(), len(members)))
		key := reflect.New(target.Type().Key()).Elem()
		value := reflect.New(target.Type().Elem()).Elem()
		for _, name := range slices.Sorted(maps.Keys(members)) {
			key.SetZero()
			value.SetZero()
			found := fillMember(fillKey, key, document.Value{Node: name, Text: name})
			if found = append(found, fillMember(fillValue, value, members[name])...); found != nil {
				problems = append(problems, below("/"+name, found)...)
			}
			target.SetMapIndex(key, value)
		}
		if problems == nil && target.Len() < len(members) {
			return mismatch("has two names for the same key")
		}
		return problems
	}
}

func plain(target reflect.Value, node any) []problem {
	if node != nil {
		target.Set(reflect.ValueOf(unwrapped(node)))
	}
	return nil
}

// unwrapped returns a node without any document.Value in it.
func unwrapped(node any) any {
	switch node := node.(type) {
	case document.Value:
		return node.Node
	case map[string]any:
		members := make(map[string]any, len(node))
		for name, member := range node {
			members[name] = unwrapped(member)
		}
		return members
	}
	return node
}
