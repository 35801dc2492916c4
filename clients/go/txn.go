package kv

import (
	"context"
	"errors"
	"fmt"
	"slices"

	wire "sundial.example/kv/gen/kv"
)

type (
	// Check is a condition of a Branch.
	Check = wire.KvCheck
	// Op is an operation of a Branch. A put with the ID of a lease in its Lease goes away with that lease.
	Op = wire.KvOp
	// Done has the index of the Branch that was carried out, the Revision, and Results: one for each Op.
	Done = wire.KvTxnOk
	// Branch says: if all Checks hold, do all Ops.
	Branch wire.KvBranch
)

// If begins a branch.
func If(checks ...Check) Branch { return Branch{Checks: checks} }

// Then adds operations.
func (b Branch) Then(ops ...Op) Branch { return Branch{b.Checks, slices.Concat(b.Ops, ops)} }

// Do is a branch without checks: the only one, or the "else".
func Do(ops ...Op) Branch { return Branch{Ops: ops} }

// Txn carries out the first branch whose checks hold, atomically. If there is none, it fails with a ConflictError.
func (c *Client) Txn(ctx context.Context, branches ...Branch) (Done, error) {
	var args wire.KvTxnArgs
	for _, branch := range branches {
		args.Branches = append(args.Branches, wire.KvBranch(branch))
	}
	res, err := write(ctx, c, wire.KvV1Client.Txn, &args, &args.Session, &args.Sequence)
	if errors.Is(err, ErrConflict) {
		return Done{}, &ConflictError{Failed: res.Result.Failed}
	} else if err != nil {
		return Done{}, err
	}
	done := *res.Result.Ok
	if ops := branches[done.Branch].Ops; len(done.Results) < len(ops) {
		if slices.ContainsFunc(ops, func(op Op) bool { return op.Kind != wire.KV_OP_PUT }) {
			return Done{}, fmt.Errorf("%w: the transaction was applied at revision %d, but its results are lost", ErrUncertain, done.Revision)
		}
		done.Results = make([]wire.KvOpResult, len(ops))
	}
	return done, nil
}

// Add adds to a decimal number, atomically, and returns the sum. A missing key counts as 0.
// The key keeps its lease, but a key that has expired is created again without one: see AddIfExists.
func (c *Client) Add(ctx context.Context, key string, number int64) (int64, error) {
	return sumOf(c.Txn(ctx, Do(Add(key, number))))
}

// AddIfExists is like Add, but fails with a ConflictError instead of creating a missing or expired key.
func (c *Client) AddIfExists(ctx context.Context, key string, number int64) (int64, error) {
	return sumOf(c.Txn(ctx, If(Exists(key)).Then(Add(key, number))))
}

func sumOf(done Done, err error) (int64, error) {
	if err != nil {
		return 0, err
	}
	return done.Results[0].Number, nil
}

// DeleteSpan deletes any number of keys, a thousand at a time, and returns how many; also with an error.
func (c *Client) DeleteSpan(ctx context.Context, span Span) (deleted int64, _ error) {
	for {
		done, err := c.Txn(ctx, Do(DeleteSpan(span, wire.KV_OPS_MAX)))
		if err != nil {
			return deleted, err
		}
		if deleted += done.Results[0].Number; !done.Results[0].More {
			return deleted, nil
		}
	}
}

// Put sets a key.
func Put(key string, value []byte) Op {
	return Op{Kind: wire.KV_OP_PUT, Key: []byte(key), Value: value}
}

// PutNumbered puts a new key: the prefix and the result's Number, which is greater than all before it, in 16 hex digits.
func PutNumbered(prefix string, value []byte) Op {
	return Op{Kind: wire.KV_OP_PUT_NUMBERED, Key: []byte(prefix), Value: value}
}

// Get has one pair in its result's Pairs, or none.
func Get(key string) Op { return Op{Kind: wire.KV_OP_GET, Key: []byte(key)} }

// Delete has the Number 1 in its result if there was such a key.
func Delete(key string) Op { return Op{Kind: wire.KV_OP_DELETE, Key: []byte(key)} }

// Add has the sum in its result's Number.
func Add(key string, number int64) Op {
	return Op{Kind: wire.KV_OP_ADD, Key: []byte(key), Number: number}
}

// GetSpan reads up to limit Pairs; 0: 1000. More says whether there are more.
func GetSpan(span Span, limit int64) Op {
	return Op{Kind: wire.KV_OP_RANGE, Key: []byte(span.Start), End: []byte(span.End), Number: limit}
}

// DeleteSpan deletes up to limit keys; 0: all. The span must have an End, so an empty prefix deletes nothing.
func DeleteSpan(span Span, limit int64) Op {
	return Op{Kind: wire.KV_OP_DELETE_SPAN, Key: []byte(span.Start), End: []byte(span.End), Number: limit}
}

func check(field wire.KvField, relation wire.KvRelation, span Span, number int64, value []byte) Check {
	key, end := []byte(span.Start), []byte(span.End)
	return Check{Field: field, Relation: relation, Key: key, End: end, Number: number, Value: value}
}

// Equals holds if the key has this value.
func Equals(key string, value []byte) Check {
	return check(wire.KV_VALUE, wire.KV_EQUAL, Span{Start: key}, 0, value)
}

// Differs holds if the key has another value, or there is no such key.
func Differs(key string, value []byte) Check {
	return check(wire.KV_VALUE, wire.KV_NOT_EQUAL, Span{Start: key}, 0, value)
}

// Exists holds if there is such a key.
func Exists(key string) Check {
	return check(wire.KV_MOD_REVISION, wire.KV_NOT_EQUAL, Span{Start: key}, 0, nil)
}

// Missing holds if there is no such key.
func Missing(key string) Check { return HasRevision(key, 0) }

// HasRevision holds if the key is as it was read; 0: there was none.
func HasRevision(key string, modRevision uint64) Check {
	return check(wire.KV_MOD_REVISION, wire.KV_EQUAL, Span{Start: key}, int64(modRevision), nil)
}

// AtLeast holds for a decimal number, as Add makes it. A missing key counts as 0.
func AtLeast(key string, number int64) Check {
	return check(wire.KV_NUMBER, wire.KV_AT_LEAST, Span{Start: key}, number, nil)
}

// AtMost is the counterpart of AtLeast.
func AtMost(key string, number int64) Check {
	return check(wire.KV_NUMBER, wire.KV_AT_MOST, Span{Start: key}, number, nil)
}

// HasLease holds if the key goes away with this lease; nil: with none.
func HasLease(key string, lease *Lease) Check {
	var id []byte
	if lease != nil {
		id = lease.ID[:]
	}
	return check(wire.KV_KEY_LEASE, wire.KV_EQUAL, Span{Start: key}, 0, id)
}

// CountAtLeast holds if the span has so many keys, or more.
func CountAtLeast(span Span, keys int64) Check {
	return check(wire.KV_SPAN_COUNT, wire.KV_AT_LEAST, span, keys, nil)
}

// CountAtMost holds if the span has so many keys, or fewer.
func CountAtMost(span Span, keys int64) Check {
	return check(wire.KV_SPAN_COUNT, wire.KV_AT_MOST, span, keys, nil)
}

// UnchangedSince holds if no key of the span was put or deleted since the Revision of a Page.
func UnchangedSince(span Span, revision uint64) Check {
	return check(wire.KV_SPAN_CHANGE, wire.KV_AT_MOST, span, int64(revision), nil)
}
