package kv

import (
	"context"
	"errors"
	"slices"

	wire "sundial.example/kv/gen/kv"
)

// fallback marks a branch that runs if the caller's checks hold but a key is missing, so that no later branch runs
// instead.
const fallback = -1

// txnRequiringKeptKeys runs a transaction. It returns a ConflictError if the selected branch would keep the lease of a
// missing key, which KV_OP_PUT_KEEP_LEASE alone would create (rule 6.13).
func (c *Client) txnRequiringKeptKeys(ctx context.Context, branches []Branch) (Done, error) {
	if !slices.ContainsFunc(branches, func(branch Branch) bool { return slices.ContainsFunc(branch.Ops, keepsLease) }) {
		return c.txn(ctx, branches)
	}
	last := len(branches) - 1
	var sent []Branch
	// origins has the index of the caller's branch for each branch that is sent.
	var origins []int
	for origin, branch := range branches {
		added := existenceChecksFor(branch)
		sent = append(sent, Branch{Checks: slices.Concat(branch.Checks, added), Ops: branch.Ops})
		origins = append(origins, origin)
		if len(added) > 0 && origin < last {
			sent = append(sent, Branch{Checks: branch.Checks})
			origins = append(origins, fallback)
		}
	}
	done, err := c.txn(ctx, sent)
	if conflict, ok := errors.AsType[*ConflictError](err); ok {
		var failed []uint32
		for at, index := range conflict.Failed {
			if origins[at] != fallback {
				failed = append(failed, index)
			}
		}
		if int(failed[last]) >= len(branches[last].Checks) {
			return Done{}, &ConflictError{}
		}
		return Done{}, &ConflictError{Failed: failed}
	} else if err != nil {
		return Done{}, err
	}
	if origins[done.Branch] == fallback {
		return Done{}, &ConflictError{}
	}
	done.Branch = uint32(origins[done.Branch])
	return done, nil
}

// existenceChecksFor returns a check for each key whose lease the branch keeps, unless the branch already ensures that
// it exists.
func existenceChecksFor(branch Branch) (added []Check) {
	existing := map[string]bool{}
	for _, check := range branch.Checks {
		if impliesExistence(check) {
			existing[string(check.Key)] = true
		}
	}
	for _, op := range branch.Ops {
		if keepsLease(op) && !existing[string(op.Key)] {
			added = append(added, Exists(string(op.Key)))
		}
		if keepsLease(op) || op.Kind == wire.KV_OP_PUT {
			existing[string(op.Key)] = true
		}
	}
	return added
}

func keepsLease(op Op) bool { return op.Kind == wire.KV_OP_PUT_KEEP_LEASE }

func impliesExistence(check Check) bool {
	switch {
	case check.Field == wire.KV_KEY_LEASE:
		return check.Relation == wire.KV_EQUAL && len(check.Value) > 0
	case check.Field != wire.KV_MOD_REVISION:
		return false
	case check.Number == 0:
		return check.Relation == wire.KV_NOT_EQUAL
	default:
		return check.Relation == wire.KV_EQUAL
	}
}
