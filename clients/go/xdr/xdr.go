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

// Code says what is wrong with bytes or with a value. Each error of this package wraps one, for errors.Is.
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

// Marshal returns the bytes of a value.
func Marshal[T any](write func(*Writer, T), value T) ([]byte, error) {
	var w Writer
	write(&w, value)
	if w.err != nil {
		return nil, w.err
	}
	return w.Data, nil
}

// Unmarshal reads one value, which must take all of data. The value shares no memory with data.
func Unmarshal[T any](read func(*Reader) T, data []byte) (T, error) {
	return ReadLast(NewReader(data), read)
}

// EnumText is the name of a member of an enum, or the number of what has none.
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

// Member refuses a number that is not in its enum (RFC 4506 §4.3).
func (c *checks) Member(isMember bool, value int32, enum string) {
	if !isMember {
		c.fail(ErrBadEnum, "%d is not a member of %s", value, enum)
	}
}

// NoArm refuses a discriminant.
func (c *checks) NoArm(tag any, union string) {
	c.fail(ErrBadUnion, "%s has no arm for %v", union, tag)
}
