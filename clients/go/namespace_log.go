package kv

import (
	"context"
	"iter"
)

// ItemLogChange is like LogChange, but has items. Without LogOptions.WithValues, its Value returns ErrNotFound.
type ItemLogChange[T any] struct {
	Item[T]
	Kind     Kind
	Previous *Item[T]
}

// ItemLogEntry is like LogEntry, but has items.
type ItemLogEntry[T any] struct {
	Revision uint64
	Stamp
	Changes []ItemLogChange[T]
}

// ItemLogPage is like LogPage, but has items.
type ItemLogPage[T any] struct {
	Entries  []ItemLogEntry[T]
	Next     uint64
	IsCutOff bool
}

// Log is like Client.Log.
func (n *Namespace[T]) Log(ctx context.Context, span Span, options LogOptions) iter.Seq2[ItemLogEntry[T], error] {
	return flatten(ctx, n.LogPages(ctx, span, options), func(page ItemLogPage[T]) []ItemLogEntry[T] { return page.Entries })
}

// LogPages is like Client.LogPages.
func (n *Namespace[T]) LogPages(ctx context.Context, span Span, options LogOptions) iter.Seq2[ItemLogPage[T], error] {
	convertChange := func(change LogChange) ItemLogChange[T] { return n.logChange(change, options.WithValues) }
	convertEntry := func(entry LogEntry) ItemLogEntry[T] {
		return ItemLogEntry[T]{entry.Revision, entry.Stamp, mapSlice(entry.Changes, convertChange)}
	}
	return mapSeq(n.client.LogPages(ctx, n.prefix.span(span), options), func(page LogPage) ItemLogPage[T] {
		return ItemLogPage[T]{mapSlice(page.Entries, convertEntry), page.Next, page.IsCutOff}
	})
}

// Stamps is like Client.Stamps.
func (n *Namespace[T]) Stamps(ctx context.Context, keys []KeyAt, options ...ReadOption) ([]Stamp, error) {
	absolute := mapSlice(keys, func(key KeyAt) KeyAt { return KeyAt{n.prefix.key(key.Key), key.Revision} })
	return n.client.Stamps(ctx, absolute, options...)
}

func (n *Namespace[T]) logChange(change LogChange, hasValues bool) ItemLogChange[T] {
	converted := ItemLogChange[T]{Item: n.item(change.Pair), Kind: change.Kind}
	if change.Kind == KindDelete || !hasValues {
		converted.namespace = nil
	}
	if change.Previous != nil {
		previous := n.item(*change.Previous)
		converted.Previous = &previous
	}
	return converted
}
