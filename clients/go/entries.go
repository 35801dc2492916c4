package kv

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"time"

	wire "sundial.example/kv/gen/kv"
)

// Entry is a key with the size of its value and its expiry.
type Entry struct {
	// Pair has a Value only if the entry comes from EntriesWithValues.
	Pair
	// Size is the length of the value in bytes.
	Size int
	// IsLevel is true for a common prefix that the option Levels produced. Such an entry has only a Key.
	IsLevel bool
	// TTL is the TTL of the key's lease, or 0 if the key has no lease.
	TTL time.Duration
	// Left is the time until the key expires, unless its lease is renewed.
	Left time.Duration
	// Lease is the id of the key's lease. It is zero for the keys of locks, and for users who are not administrators.
	Lease LeaseID
	// IsExpiryUnknown is true if the value may have had a lease although TTL is 0. This applies to values that
	// release 0.3.0 or earlier replaced or deleted.
	IsExpiryUnknown bool
	// IsLock is true for the key of a lock's holder or waiter.
	IsLock bool
}

// Entries is like Keys, but also yields the revisions, size and expiry of each key.
func (c *Client) Entries(ctx context.Context, span Span, options ...ReadOption) iter.Seq2[Entry, error] {
	return flatten(ctx, c.entryPages(ctx, entriesArgs(span, 0, options)), entriesOf)
}

// EntriesWithValues is like Entries, but also reads the values.
func (c *Client) EntriesWithValues(ctx context.Context, span Span, options ...ReadOption) iter.Seq2[Entry, error] {
	return flatten(ctx, c.entryPages(ctx, entriesArgs(span, wire.KV_WITH_VALUES, options)), entriesOf)
}

func entriesArgs(span Span, flags uint32, options []ReadOption) wire.KvEntriesArgs {
	// KV_ENTRIES would read an empty range with equal bounds as a single key.
	if span.End != "" && span.Start == span.End {
		span = Span{Start: "\x01", End: "\x00"}
	}
	list := listArgs(span, wire.KV_LIST_KEYS, options)
	if list.What == wire.KV_LIST_LEVELS {
		flags |= wire.KV_BY_LEVEL
	}
	if list.Backwards {
		flags |= wire.KV_BACKWARDS
	}
	if omitsLocks(list) {
		flags |= wire.KV_WITHOUT_LOCKS
	}
	return wire.KvEntriesArgs{
		Span: list.Span, Flags: flags | wire.KV_WITH_LEASE_NAMES, Separator: list.Separator &^ withoutLocksBit,
		Limit: list.Limit, Revision: list.Revision, Consistency: list.Consistency,
	}
}

func entriesOf(page *wire.KvEntriesOk) []Entry {
	entries := make([]Entry, len(page.Entries))
	for index, entry := range page.Entries {
		isUnknown := entry.TtlMs == wire.KV_TTL_UNKNOWN
		if isUnknown {
			entry.TtlMs = 0
		}
		entries[index] = Entry{
			Pair: entry.Pair, Size: int(entry.ValueSize &^ wire.KV_LOCK_MARK), IsLevel: entry.Pair.ModRevision == 0,
			TTL: duration(entry.TtlMs), Left: duration(entry.LeftMs), Lease: entry.Lease, IsExpiryUnknown: isUnknown,
			IsLock: entry.ValueSize&wire.KV_LOCK_MARK != 0,
		}
	}
	return entries
}

func (c *Client) entryPages(ctx context.Context, first wire.KvEntriesArgs) iter.Seq2[*wire.KvEntriesOk, error] {
	return func(yield func(*wire.KvEntriesOk, error) bool) {
		args := first
		for left := first.Limit; first.Limit == 0 || left > 0; {
			args.Limit = min(left, wire.KV_RANGE_MAX)
			page, err := c.entryPage(ctx, args)
			if !yield(page, err) || err != nil || len(page.Next) == 0 {
				return
			}
			left -= min(left, uint32(len(page.Entries)))
			args.From = page.Next
			args.Revision = page.Revision
		}
	}
}

func (c *Client) entryPage(ctx context.Context, args wire.KvEntriesArgs) (*wire.KvEntriesOk, error) {
	marked := args
	marked.Flags |= wire.KV_MARK_LOCKS
	if args.Revision != 0 {
		marked.Flags |= wire.KV_MARK_UNKNOWN_TTL
	}
	page, err := c.readEntries(ctx, marked)
	if errors.Is(err, ErrInvalid) && args.Flags&wire.KV_WITHOUT_LOCKS == 0 {
		if page, err = c.entryPageOfOldServer(ctx, args); err == nil {
			inferLockMarks(page.Entries)
		}
	}
	return page, err
}

// inferLockMarks marks lock entries by their keys and leases, because releases up to 0.4.0 do not report them.
func inferLockMarks(entries []wire.KvEntry) {
	for index, entry := range entries {
		suffix := entry.Pair.Key[max(0, bytes.LastIndexByte(entry.Pair.Key, '/')):]
		if entry.TtlMs != 0 && entry.Lease == (wire.KvLease{}) && ticketSuffix.Match(suffix) {
			entries[index].ValueSize |= wire.KV_LOCK_MARK
		}
	}
}

func (c *Client) entryPageOfOldServer(ctx context.Context, args wire.KvEntriesArgs) (*wire.KvEntriesOk, error) {
	if args.Revision == 0 {
		return c.readEntries(ctx, args)
	}
	marked := args
	marked.Flags |= wire.KV_MARK_UNKNOWN_TTL
	page, err := c.readEntries(ctx, marked)
	// Release 0.3.0 rejects the flag.
	if errors.Is(err, ErrInvalid) {
		if page, err = c.readEntries(ctx, args); err == nil {
			err = c.markUnknownTTLs(ctx, args, page.Entries)
		}
	}
	return page, err
}

// markUnknownTTLs corrects a page from release 0.3.0, which knows a value's lease only while that value is current.
func (c *Client) markUnknownTTLs(ctx context.Context, args wire.KvEntriesArgs, entries []wire.KvEntry) error {
	unknown := map[string]*wire.KvEntry{}
	for index, entry := range entries {
		if entry.Pair.ModRevision > 0 && entry.TtlMs == 0 {
			unknown[string(entry.Pair.Key)] = &entries[index]
		}
	}
	direction := 1
	if args.Flags&wire.KV_BACKWARDS != 0 {
		direction = -1
	}
	args.Revision = 0
	args.Flags &^= wire.KV_WITH_VALUES
	for len(unknown) > 0 {
		current, err := c.readEntries(ctx, args)
		if err != nil {
			return err
		}
		for _, entry := range current.Entries {
			if old := unknown[string(entry.Pair.Key)]; old != nil && old.Pair.ModRevision == entry.Pair.ModRevision {
				delete(unknown, string(entry.Pair.Key))
			}
		}
		args.From = current.Next
		if len(args.From) == 0 || bytes.Compare(args.From, entries[len(entries)-1].Pair.Key) == direction {
			break
		}
	}
	for _, entry := range unknown {
		entry.TtlMs = wire.KV_TTL_UNKNOWN
	}
	return nil
}

func (c *Client) readEntries(ctx context.Context, args wire.KvEntriesArgs) (*wire.KvEntriesOk, error) {
	options := callOptions{withoutLocks: args.Flags&wire.KV_WITHOUT_LOCKS != 0}
	res, err := call(ctx, c, procEntries, args, options)
	return res.Result.Ok, err
}
