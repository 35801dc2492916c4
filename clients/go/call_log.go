package kv

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"strings"
)

const callLogName = "sundial:client:calls"

// isCallLogEnabled reports whether the patterns in the environment variable DEBUG select the call log (rule 20.3).
func isCallLogEnabled() (isEnabled bool) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(os.Getenv("DEBUG"), ",", " ")) {
		pattern, isExclusion := strings.CutPrefix(word, "-")
		matches, _ := path.Match(pattern, callLogName)
		if matches && isExclusion {
			return false
		}
		isEnabled = isEnabled || matches
	}
	return isEnabled
}

func logCall(call Call, result CallResult) {
	line := fmt.Sprintf("%s %s %s server=%s attempts=%d queued=%.1fms total=%.1fms",
		callLogName, call.Operation, result.Outcome, cmp.Or(result.Server, "-"), result.Attempts,
		1000*result.Queued.Seconds(), 1000*result.Duration.Seconds())
	if call.Background {
		line += " background"
	}
	fmt.Fprintln(os.Stderr, line)
}
