package xdr

import (
	"encoding/binary"
	"math"

	"sundial.example/kv/internal/loan"
)

var zeros [3]byte

// Writer appends encoded values to Data. After an error, Data is invalid.
type Writer struct {
	checks
	Data []byte
	// AllowUnknownEnums writes enum values that the .x file does not define, as C does.
	AllowUnknownEnums bool
	loan              loan.Output
}

// Borrow is for package oncrpc, which lends the memory for large values.
func (w *Writer) Borrow(output loan.Output) { w.loan = output }

func (w *Writer) Uint32(value uint32)      { w.Data = binary.BigEndian.AppendUint32(w.Data, value) }
func (w *Writer) Uint64(value uint64)      { w.Data = binary.BigEndian.AppendUint64(w.Data, value) }
func (w *Writer) Int32(value int32)        { w.Uint32(uint32(value)) }
func (w *Writer) Int64(value int64)        { w.Uint64(uint64(value)) }
func (w *Writer) Float32(value float32)    { w.Uint32(math.Float32bits(value)) }
func (w *Writer) Float64(value float64)    { w.Uint64(math.Float64bits(value)) }
func (w *Writer) Quadruple(value [16]byte) { w.FixedOpaque(value[:]) }

func (w *Writer) Bool(value bool) {
	if value {
		w.Uint32(1)
	} else {
		w.Uint32(0)
	}
}

func (w *Writer) FixedOpaque(value []byte) {
	if w.loan != nil && cap(w.Data)-len(w.Data) < len(value) {
		w.Data = w.loan.GrowOutput(w.Data, len(value))
	}
	w.Data = append(append(w.Data, value...), zeros[:-len(value)&3]...)
}

func (w *Writer) Opaque(value []byte, limit uint32, field string) {
	if w.bounded(uint64(len(value)), uint64(limit), field) {
		w.Uint32(uint32(len(value)))
		w.FixedOpaque(value)
	}
}

func (w *Writer) Text(value string, limit uint32, field string) {
	w.Opaque([]byte(value), limit, field)
}

// Member records an error if a number is not a member of its enum (RFC 4506 §4.3), unless the writer allows that.
func (w *Writer) Member(isMember bool, value int32, enum string) {
	if !isMember && !w.AllowUnknownEnums {
		w.fail(ErrBadEnum, "%d is not a member of %s", value, enum)
	}
}

// Chosen reports whether the selected arm of a union is set, and records an error if not.
func (w *Writer) Chosen(isThere bool, field string) bool {
	if !isThere {
		w.fail(ErrBadUnion, "%s is the selected union arm, but is nil", field)
	}
	return isThere
}

// Within returns a writer that checks the range of an integer which C stores in a narrower type.
func Within[T int32 | uint32](low, high T) func(*Writer, T) {
	return FieldWithin(low, high, "number")
}

// FieldWithin is like Within, but its error names the field.
func FieldWithin[T int32 | uint32](low, high T, field string) func(*Writer, T) {
	return func(w *Writer, value T) {
		if value < low || value > high {
			w.fail(ErrOutOfRange, "%s: %d is outside the range %d to %d", field, value, low, high)
		}
		w.Uint32(uint32(value))
	}
}

func WriteOptional[T any](w *Writer, value *T, write func(*Writer, T)) {
	w.Bool(value != nil)
	if value != nil {
		write(w, *value)
	}
}

func WriteArray[T any](w *Writer, items []T, limit uint32, write func(*Writer, T), field string) {
	if w.bounded(uint64(len(items)), uint64(limit), field) {
		w.Uint32(uint32(len(items)))
		WriteFixedArray(w, items, uint32(len(items)), write, field)
	}
}

func WriteFixedArray[T any](w *Writer, items []T, length uint32, write func(*Writer, T), field string) {
	if uint64(len(items)) != uint64(length) {
		w.fail(ErrBadLength, "%s: the length is %d, but must be %d", field, len(items), length)
	}
	for _, item := range items {
		write(w, item)
	}
}
