package kv

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"strconv"
	"strings"
)

const (
	// A float64 keeps any number with safeFloatDigits significant digits, and never needs more than maxFloatDigits.
	safeFloatDigits = 15
	maxFloatDigits  = 17
)

// checkNumbers returns an error if decoding data has rounded a number (rule 17.2). That depends on the type that has
// received the number, so it encodes the result again if any number is at risk.
func checkNumbers(data []byte, decoded any) error {
	var atRisk []string
	for literal := range numberLiterals(data) {
		mayBeRounded := len(literal) > safeFloatDigits || bytes.ContainsAny(literal, "eE")
		if mayBeRounded && !fitsFloat(string(literal)) {
			atRisk = append(atRisk, string(literal))
		}
	}
	if len(atRisk) == 0 {
		return nil
	}
	// A value that cannot be encoded cannot be written back with a rounded number either.
	again, _ := json.Marshal(decoded)
	added := map[string]int{}
	for literal := range numberLiterals(again) {
		added[string(literal)]++
	}
	for literal := range numberLiterals(data) {
		added[string(literal)]--
	}
	for _, literal := range atRisk {
		if rounded := throughFloat(literal); added[literal] < 0 && added[rounded] > 0 {
			return fmt.Errorf("the number %s would be rounded to %s; decode it into an int64, a json.Number or a json.RawMessage", literal, rounded)
		}
	}
	return nil
}

func fitsFloat(literal string) bool {
	if !strings.ContainsAny(literal, ".eE") {
		return throughFloat(literal) == literal
	}
	mantissa, _, _ := strings.Cut(strings.ToLower(literal), "e")
	digits := len(strings.Trim(strings.ReplaceAll(mantissa, ".", ""), "-0"))
	number, err := strconv.ParseFloat(literal, 64)
	return err == nil && digits <= maxFloatDigits && (number != 0 || digits == 0)
}

// throughFloat returns the JSON of the nearest float64, or "" if the number is out of range.
func throughFloat(literal string) string {
	number, _ := strconv.ParseFloat(literal, 64)
	data, _ := json.Marshal(number)
	return string(data)
}

// numberLiterals yields the numbers of valid JSON text.
func numberLiterals(data []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		isInString := false
		for at := 0; at < len(data); at++ {
			switch char := data[at]; {
			case char == '\\':
				at++
			case char == '"':
				isInString = !isInString
			case !isInString && (char == '-' || '0' <= char && char <= '9'):
				end := len(data) - len(bytes.TrimLeft(data[at:], "0123456789.eE+-"))
				if !yield(data[at:end]) {
					return
				}
				at = end - 1
			}
		}
	}
}
