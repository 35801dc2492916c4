package kv

import (
	"context"
	"errors"
	"iter"

	wire "sundial.example/kv/gen/kv"
)

// lowestEntrySuffix follows a lock's name in the lowest key that an entry of its queue can have.
const lowestEntrySuffix = "/0000000000000000"

// Holders yields the current holder of a lock and then each new holder, or nil when the lock is free. Use it to
// observe an election. The pair's Value is LockOptions.Value, and its CreateRevision is the fencing token (Ticket).
// If there are several holders, it yields the earliest.
func (c *Client) Holders(ctx context.Context, name string) iter.Seq2[*Pair, error] {
	queue := Span{Start: name + lowestEntrySuffix, End: name + "/01"}
	return func(yield func(*Pair, error) bool) {
		for last := ^uint64(0); ; {
			page, err := outlast(ctx, c, func() (*wire.KvEntriesOk, error) { return c.firstEntry(ctx, queue) })
			if err == nil {
				holder, watched, revision := (*Pair)(nil), queue, uint64(0)
				if len(page.Entries) > 0 {
					holder = &page.Entries[0].Pair
					watched, revision = Key(string(holder.Key)), holder.ModRevision
				}
				if revision != last && !yield(holder, nil) {
					return
				}
				last = revision
				for _, err = range c.Watch(ctx, watched, WatchOptions{From: page.Revision + 1, WithLocks: true}) {
					break
				}
			}
			// It needs no history: the next read says who holds the lock.
			if err != nil && !errors.Is(err, ErrCompacted) {
				yield(nil, err)
				return
			}
		}
	}
}

// firstEntry returns a page that has the first entry of a lock's queue, or no entry if the lock is free.
// That entry is usually the first key of the range, but data and the entries of locks with longer names can precede it.
func (c *Client) firstEntry(ctx context.Context, queue Span) (*wire.KvEntriesOk, error) {
	args := entriesArgs(queue, wire.KV_WITH_VALUES, []ReadOption{Limit(1), WithLocks()})
	page, err := c.entryPage(ctx, args)
	args.Flags |= wire.KV_ONLY_LOCKS
	if err == nil && len(page.Entries) > 0 && page.Entries[0].ValueSize&wire.KV_LOCK_MARK == 0 {
		page, err = c.entryPage(ctx, args)
	}
	for err == nil {
		if len(page.Entries) > 0 && len(page.Entries[0].Pair.Key) == len(queue.Start) {
			return page, nil
		}
		if len(page.Next) == 0 {
			return &wire.KvEntriesOk{Revision: page.Revision}, nil
		}
		args.From, args.Revision = page.Next, page.Revision
		page, err = c.entryPage(ctx, args)
	}
	return nil, err
}
