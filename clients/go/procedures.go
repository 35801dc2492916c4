package kv

import (
	"context"

	wire "sundial.example/kv/gen/kv"
)

// procedure is a method of the generated stub, with the name that the call hook reports.
type procedure[Args, Res any] struct {
	name string
	send func(wire.KvV1Client, context.Context, Args) (Res, error)
}

func named[Args, Res any](name string, send func(wire.KvV1Client, context.Context, Args) (Res, error)) procedure[Args, Res] {
	return procedure[Args, Res]{name, send}
}

var (
	procDelete      = named("delete", wire.KvV1Client.Delete)
	procEntries     = named("entries", wire.KvV1Client.Entries)
	procGet         = named("get", wire.KvV1Client.Get)
	procHistory     = named("history", wire.KvV1Client.History)
	procLeaseGrant  = named("lease_grant", wire.KvV1Client.LeaseGrant)
	procLeaseRenew  = named("lease_renew", wire.KvV1Client.LeaseRenew)
	procLeaseRevoke = named("lease_revoke", wire.KvV1Client.LeaseRevoke)
	procList        = named("list", wire.KvV1Client.List)
	procListData    = named("list_data", wire.KvV1Client.ListData)
	procLock        = named("lock", wire.KvV1Client.Lock)
	procLockLimit   = named("lock_with_limit", wire.KvV1Client.LockWithLimit)
	procLockWait    = named("lock_wait", wire.KvV1Client.LockWait)
	procLog         = named("log", wire.KvV1Client.Log)
	procMembers     = named("members", wire.KvV1Client.Members)
	procPut         = named("put", wire.KvV1Client.Put)
	procRevisionAt  = named("revision_at", wire.KvV1Client.RevisionAt)
	procStamps      = named("stamps", wire.KvV1Client.Stamps)
	procTxn         = named("txn", wire.KvV1Client.Txn)
	procWatch       = named("watch", sendWatch)
)

// sendWatch takes a pointer, because a watch changes its wait between attempts.
func sendWatch(stub wire.KvV1Client, ctx context.Context, args *wire.KvWatchArgs) (wire.KvWatchRes, error) {
	return stub.Watch(ctx, *args)
}
