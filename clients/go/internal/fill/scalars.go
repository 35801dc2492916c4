package fill

import (
	"encoding"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// maxExponent keeps a short text from filling the memory with an integer.
const maxExponent = 4300

// scalarFor returns nil if the type is not a single value.
func scalarFor(t reflect.Type) filler {
	switch t {
	case reflect.TypeFor[time.Duration]():
		return scalar("a duration with a unit, such as 500ms or 1h30m", setDuration)
	case reflect.TypeFor[url.URL]():
		return scalar("a URL", setURL)
	case reflect.TypeFor[big.Int]():
		return scalar("an integer", setBigInt)
	case reflect.TypeFor[json.Number]():
		return scalar("a number", setString[json.Number])
	}
	switch zero := reflect.Zero(t); {
	case reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return scalar("a valid "+t.String(), unmarshalText)
	case t.Kind() == reflect.String:
		return scalar("a string", setString[string])
	case t.Kind() == reflect.Slice && t.Elem() == reflect.TypeFor[byte]():
		return scalar("a string", setBytes)
	case t.Kind() == reflect.Bool:
		return scalar("true or false", setBool)
	case zero.CanInt():
		largest := int64(math.MaxInt64) >> (64 - t.Bits())
		return scalar(fmt.Sprintf("an integer between %d and %d", -largest-1, largest), setInt)
	case zero.CanUint():
		return scalar(fmt.Sprintf("an integer between 0 and %d", uint64(math.MaxUint64)>>(64-t.Bits())), setUint)
	case zero.CanFloat():
		return scalar(fmt.Sprintf("a number that a %s can hold", t.Kind()), setFloat)
	}
	return nil
}

// scalar returns the filler for nodes of one type. set returns false instead of an error, which may quote the value.
func scalar[Node any](description string, set func(target reflect.Value, node Node) bool) filler {
	return func(target reflect.Value, node any) []problem {
		if typed, ok := node.(Node); ok && set(target, typed) {
			return nil
		}
		return mismatch("must be " + description)
	}
}

func setString[Text ~string](target reflect.Value, text Text) bool {
	target.SetString(string(text))
	return true
}

func setBytes(target reflect.Value, text string) bool {
	target.SetBytes([]byte(text))
	return true
}

func setBool(target reflect.Value, value bool) bool {
	target.SetBool(value)
	return true
}

func isIntegerLiteral(number json.Number) bool { return !strings.ContainsAny(string(number), ".eE") }

// digitsOf returns a whole number, which can also be written as 1.0 or 1e3, without a fraction and an exponent. It
// returns "" for any other number.
func digitsOf(number json.Number) string {
	if isIntegerLiteral(number) {
		return string(number)
	}
	if _, text, hasExponent := strings.Cut(strings.ToLower(string(number)), "e"); hasExponent {
		if exponent, err := strconv.Atoi(text); err != nil || exponent < -maxExponent || exponent > maxExponent {
			return ""
		}
	}
	if exact, ok := new(big.Rat).SetString(string(number)); ok && exact.IsInt() {
		return exact.Num().String()
	}
	return ""
}

func setBigInt(target reflect.Value, number json.Number) bool {
	_, ok := target.Addr().Interface().(*big.Int).SetString(digitsOf(number), 10)
	return ok
}

func setInt(target reflect.Value, number json.Number) bool {
	value, err := strconv.ParseInt(digitsOf(number), 10, target.Type().Bits())
	target.SetInt(value)
	return err == nil
}

func setUint(target reflect.Value, number json.Number) bool {
	value, err := strconv.ParseUint(digitsOf(number), 10, target.Type().Bits())
	target.SetUint(value)
	return err == nil
}

// setFloat rounds a fraction, but not an integer (rule 21.6).
func setFloat(target reflect.Value, number json.Number) bool {
	firstInexact := float64(1 << 53)
	if target.Kind() == reflect.Float32 {
		firstInexact = 1 << 24
	}
	value, err := strconv.ParseFloat(string(number), target.Type().Bits())
	target.SetFloat(value)
	return err == nil && (math.Abs(value) < firstInexact || !isIntegerLiteral(number))
}

func setDuration(target reflect.Value, text string) bool {
	duration, err := time.ParseDuration(text)
	target.SetInt(int64(duration))
	return err == nil
}

func setURL(target reflect.Value, text string) bool {
	return target.Addr().Interface().(*url.URL).UnmarshalBinary([]byte(text)) == nil
}

func unmarshalText(target reflect.Value, text string) bool {
	unmarshaler := target.Addr().Interface().(encoding.TextUnmarshaler)
	return recovering(func() error { return unmarshaler.UnmarshalText([]byte(text)) }) == nil
}
