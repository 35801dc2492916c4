package kv

import (
	"fmt"

	wire "sundial.example/kv/gen/kv"
)

// checkPair rejects a key or value that the protocol does not allow.
func checkPair[Key string | []byte](key Key, value []byte) error {
	if len(key) == 0 {
		return fmt.Errorf("%w: the key is empty; a key must have at least 1 byte", ErrOutOfLimits)
	}
	return checkSizes(key, value)
}

// checkSizes is like checkPair, but allows an empty key, which is valid as a prefix or as the bound of a range.
func checkSizes[Key string | []byte](key Key, value []byte) error {
	if len(key) > wire.KV_KEY_MAX {
		return fmt.Errorf("%w: the key has %d bytes; the limit is %d", ErrOutOfLimits, len(key), wire.KV_KEY_MAX)
	}
	if len(value) > wire.KV_VALUE_MAX {
		return fmt.Errorf("%w: the value has %d bytes; the limit is %d", ErrOutOfLimits, len(value), wire.KV_VALUE_MAX)
	}
	return nil
}

func checkBranch(branch Branch) error {
	for _, check := range branch.Checks {
		validate := checkPair[[]byte]
		if check.Field == wire.KV_SPAN_COUNT || check.Field == wire.KV_SPAN_CHANGE {
			validate = checkSizes
		}
		if err := validate(check.Key, check.Value); err != nil {
			return err
		}
	}
	for _, op := range branch.Ops {
		validate := checkPair[[]byte]
		if op.Kind == wire.KV_OP_RANGE || op.Kind == wire.KV_OP_DELETE_SPAN || op.Kind == wire.KV_OP_PUT_NUMBERED {
			validate = checkSizes
		}
		if err := validate(op.Key, op.Value); err != nil {
			return err
		}
	}
	return nil
}
