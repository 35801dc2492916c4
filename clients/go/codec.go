package kv

import (
	"encoding/json"
	"errors"
	"unicode/utf8"

	"sundial.example/kv/xdr"
)

// Codec converts the values of a Namespace. Its functions must be safe for concurrent use.
type Codec[T any] struct {
	Encode func(T) ([]byte, error)
	// Decode may keep or modify its argument.
	Decode func([]byte) (T, error)
}

// Bytes returns the codec that leaves values as they are.
func Bytes() Codec[[]byte] {
	same := func(data []byte) ([]byte, error) { return data, nil }
	return Codec[[]byte]{Encode: same, Decode: same}
}

// Text returns the codec for UTF-8 text.
func Text() Codec[string] {
	text := Codec[string]{
		Encode: func(value string) ([]byte, error) { return []byte(value), nil },
		Decode: func(data []byte) (string, error) { return string(data), nil },
	}
	return text.Validated(func(value string) error {
		if !utf8.ValidString(value) {
			return errors.New("the text is not valid UTF-8")
		}
		return nil
	})
}

// JSON returns a codec that uses encoding/json.
func JSON[T any]() Codec[T] {
	return Codec[T]{
		// The pointer makes a MarshalJSON method with a pointer receiver apply.
		Encode: func(value T) ([]byte, error) { return json.Marshal(&value) },
		Decode: func(data []byte) (value T, err error) {
			err = json.Unmarshal(data, &value)
			return value, err
		},
	}
}

// XDR returns the codec for a type that rpcgen-ts has generated, as in XDR(WritePoint, ReadPoint).
func XDR[T any](write func(*xdr.Writer, T), read func(*xdr.Reader) T) Codec[T] {
	return Codec[T]{
		Encode: func(value T) ([]byte, error) { return xdr.Marshal(write, value) },
		Decode: func(data []byte) (T, error) { return xdr.Unmarshal(read, data) },
	}
}

// Validated returns a codec that also checks each value, before encoding and after decoding.
func (c Codec[T]) Validated(validate func(T) error) Codec[T] {
	return Codec[T]{
		Encode: func(value T) ([]byte, error) {
			if err := validate(value); err != nil {
				return nil, err
			}
			return c.Encode(value)
		},
		Decode: func(data []byte) (T, error) {
			value, err := c.Decode(data)
			if err != nil {
				return value, err
			}
			return value, validate(value)
		},
	}
}
