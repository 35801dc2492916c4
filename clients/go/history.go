package kv

import (
	"context"
	"fmt"
	"iter"

	wire "sundial.example/kv/gen/kv"
)

// Version is one change in the history of a key. Its Kind is KindPut or KindDelete.
type Version struct {
	Pair
	Kind Kind
}

// HistoryPage has up to 1000 changes of a key, newest first.
type HistoryPage struct {
	Changes []Version
	// IsCutOff is true on the last page if older changes may have been compacted.
	IsCutOff bool
}

// History yields the changes of a key that have not been compacted, newest first and including deletions. It accepts
// the options AtRevision, Limit and Serializable.
func (c *Client) History(ctx context.Context, key string, options ...ReadOption) iter.Seq2[Version, error] {
	return flatten(ctx, c.HistoryPages(ctx, key, options...), func(page HistoryPage) []Version { return page.Changes })
}

// HistoryPages is like History, but yields pages, which also report whether the history is complete.
func (c *Client) HistoryPages(ctx context.Context, key string, options ...ReadOption) iter.Seq2[HistoryPage, error] {
	read := listArgs(Span{}, wire.KV_LIST_KEYS, options)
	invalid := checkPair(key, nil)
	if read.Backwards || read.What == wire.KV_LIST_LEVELS || includesLocks(read) {
		invalid = fmt.Errorf("%w: Reverse, Levels and WithLocks do not apply to the history of a key", ErrInvalid)
	}
	return func(yield func(HistoryPage, error) bool) {
		if invalid != nil {
			yield(HistoryPage{}, invalid)
			return
		}
		args := wire.KvHistoryArgs{Key: []byte(key), Revision: read.Revision, Consistency: read.Consistency}
		for left := read.Limit; read.Limit == 0 || left > 0; {
			args.Limit = min(left, wire.KV_EVENTS_MAX)
			res, err := call(ctx, c, procHistory, args, callOptions{})
			if err != nil {
				yield(HistoryPage{}, err)
				return
			}
			page := HistoryPage{IsCutOff: res.Result.Ok.CutOff}
			for _, event := range res.Result.Ok.Events {
				page.Changes = append(page.Changes, Version{event.Pair, kindOf(event)})
			}
			left -= min(left, uint32(len(page.Changes)))
			args.Revision = res.Result.Ok.Next
			if !yield(page, nil) || args.Revision == 0 {
				return
			}
		}
	}
}
