// Package xdr is XDR (RFC 4506) for the code that rpcgen-ts --target go generates.
//
//	data, err := xdr.Marshal(WritePoint, Point{X: 1, Y: 2})
//	point, err := xdr.Unmarshal(ReadPoint, data)
//
// A Reader or Writer keeps its first error, so generated code need not check each step.
package xdr

import (
	"fmt"
	"strconv"
)

// Code identifies an encoding or decoding error. Every error from this package wraps a Code; test for it with
// errors.Is.
type Code string

func (c Code) Error() string { return string(c) }

const (
	ErrTruncated  Code = "XDR_TRUNCATED"
	ErrTrailing   Code = "XDR_TRAILING"
	ErrTooLong    Code = "XDR_TOO_LONG"
	ErrTooDeep    Code = "XDR_TOO_DEEP"
	ErrBadLength  Code = "XDR_BAD_LENGTH"
	ErrBadPadding Code = "XDR_BAD_PADDING"
	ErrBadBool    Code = "XDR_BAD_BOOL"
	ErrBadEnum    Code = "XDR_BAD_ENUM"
	ErrBadUnion   Code = "XDR_BAD_UNION"
	ErrOutOfRange Code = "XDR_OUT_OF_RANGE"
)

// Marshal returns the XDR encoding of a value.
func Marshal[T any](write func(*Writer, T), value T) ([]byte, error) {
	var w Writer
	write(&w, value)
	if w.err != nil {
		return nil, w.err
	}
	return w.Data, nil
}

// Unmarshal decodes one value, which must consume all of data. The value shares no memory with data.
func Unmarshal[T any](read func(*Reader) T, data []byte) (T, error) {
	return ReadLast(NewReader(data), read)
}

// UnmarshalWith is like Unmarshal, but takes options.
func UnmarshalWith[T any](read func(*Reader) T, data []byte, options Options) (T, error) {
	return ReadLast(NewReaderWith(data, options), read)
}

// EnumText returns the name of an enum member, or its number if it has no name.
func EnumText(name string, value int32) string {
	if name == "" {
		return strconv.Itoa(int(value))
	}
	return name
}

// checks is what reading and writing have in common.
type checks struct{ err error }

// Err returns the first error.
func (c *checks) Err() error { return c.err }

func (c *checks) fail(code Code, format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf("%w: %s", code, fmt.Sprintf(format, args...))
	}
}

func (c *checks) bounded(length, limit uint64, field string) bool {
	if length > limit {
		c.fail(ErrTooLong, "%s: the length %d exceeds the limit of %d", field, length, limit)
	}
	return c.err == nil
}

// NoArm records an error for a discriminant that selects no arm of the union.
func (c *checks) NoArm(tag any, union string) {
	c.fail(ErrBadUnion, "%s has no arm for %v", union, tag)
}
