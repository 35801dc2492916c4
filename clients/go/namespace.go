package kv

import (
	"context"
	"iter"
	"slices"
	"time"

	"sundial.example/kv/internal/document"
)

// Namespace is the part of the store under a prefix, with values of type T. All keys, ranges and lock names that its
// methods take or return are relative to the prefix. Span{} is the whole namespace.
type Namespace[T any] struct {
	client *Client
	prefix keyPrefix
	codec  Codec[T]
	// hasCodec is true if WithCodec has set the codec.
	hasCodec bool
}

// Namespace returns the namespace with this prefix, which usually ends with "/". Use WithCodec for typed values.
func (c *Client) Namespace(prefix string) *Namespace[[]byte] {
	return &Namespace[[]byte]{c, keyPrefix(prefix), Bytes(), false}
}

// WithCodec returns a namespace with the same prefix and another codec.
func WithCodec[T, Old any](namespace *Namespace[Old], codec Codec[T]) *Namespace[T] {
	return &Namespace[T]{namespace.client, namespace.prefix, codec, true}
}

// Namespace returns a nested namespace with the same codec.
func (n *Namespace[T]) Namespace(prefix string) *Namespace[T] {
	return &Namespace[T]{n.client, n.prefix + keyPrefix(prefix), n.codec, n.hasCodec}
}

// hides reports whether ranges, watches and caches leave a pair out, because its marks are no value of the codec (rule 17.5).
func (n *Namespace[T]) hides(pair Pair) bool { return n.hasCodec && document.IsMarksKey(pair.Key) }

func (n *Namespace[T]) hidesChange(change Change) bool { return n.hides(change.Pair) }

func (n *Namespace[T]) hidesBatch(batch Batch) bool {
	isShown := func(change Change) bool { return !n.hidesChange(change) }
	return len(batch.Changes) > 0 && !slices.ContainsFunc(batch.Changes, isShown)
}

// Get is like Client.Get.
func (n *Namespace[T]) Get(ctx context.Context, key string, options ...ReadOption) (Item[T], error) {
	pair, err := n.client.Get(ctx, n.prefix.key(key), options...)
	if err != nil {
		return Item[T]{}, err
	}
	return n.item(pair), nil
}

// GetMany is like Client.GetMany.
func (n *Namespace[T]) GetMany(ctx context.Context, keys []string, options ...ReadOption) ([]*Item[T], error) {
	pairs, err := n.client.GetMany(ctx, mapSlice(keys, n.prefix.key), options...)
	items := make([]*Item[T], len(pairs))
	for index, pair := range pairs {
		if pair != nil {
			item := n.item(*pair)
			items[index] = &item
		}
	}
	return items, err
}

// Put is like Client.Put.
func (n *Namespace[T]) Put(ctx context.Context, key string, value T, options ...PutOption) (uint64, error) {
	data, err := n.Encode(value)
	if err != nil {
		return 0, err
	}
	return n.client.Put(ctx, n.prefix.key(key), data, options...)
}

// Delete is like Client.Delete.
func (n *Namespace[T]) Delete(ctx context.Context, key string, condition ...IfRevision) (bool, error) {
	return n.client.Delete(ctx, n.prefix.key(key), condition...)
}

// Add is like Client.Add. A counter is a decimal integer, regardless of the codec.
func (n *Namespace[T]) Add(ctx context.Context, key string, number int64) (int64, error) {
	return n.client.Add(ctx, n.prefix.key(key), number)
}

// AddIfExists is like Client.AddIfExists.
func (n *Namespace[T]) AddIfExists(ctx context.Context, key string, number int64) (int64, error) {
	return n.client.AddIfExists(ctx, n.prefix.key(key), number)
}

// AddExpiring is like Client.AddExpiring.
func (n *Namespace[T]) AddExpiring(ctx context.Context, key string, number int64, ttl time.Duration) (int64, error) {
	return n.client.AddExpiring(ctx, n.prefix.key(key), number, ttl)
}

// DeleteSpan is like Client.DeleteSpan. It rejects an empty prefix.
func (n *Namespace[T]) DeleteSpan(ctx context.Context, span Span) (deleted int64, _ error) {
	return n.client.DeleteSpan(ctx, n.prefix.deletedSpan(span))
}

// DeleteSpanWithLocks is like Client.DeleteSpanWithLocks. It rejects an empty prefix.
func (n *Namespace[T]) DeleteSpanWithLocks(ctx context.Context, span Span) (deleted int64, _ error) {
	return n.client.DeleteSpanWithLocks(ctx, n.prefix.deletedSpan(span))
}

// DeleteSpanWithoutLocks is the same as DeleteSpan.
func (n *Namespace[T]) DeleteSpanWithoutLocks(ctx context.Context, span Span) (deleted int64, _ error) {
	return n.DeleteSpan(ctx, span)
}

// Txn is like Client.Txn. Its values are bytes: convert them with Encode and Decode.
func (n *Namespace[T]) Txn(ctx context.Context, branches ...Branch) (Done, error) {
	done, err := n.client.Txn(ctx, mapSlice(branches, n.prefix.branch)...)
	for _, result := range done.Results {
		for index, pair := range result.Pairs {
			result.Pairs[index].Key = n.prefix.relative(pair.Key)
		}
	}
	return done, err
}

// Pages is like Client.Pages.
func (n *Namespace[T]) Pages(ctx context.Context, span Span, options ...ReadOption) iter.Seq2[ItemPage[T], error] {
	return mapSeq(n.client.Pages(ctx, n.prefix.span(span), options...), func(page Page) ItemPage[T] {
		return ItemPage[T]{mapSlice(slices.DeleteFunc(page.Pairs, n.hides), n.item), page.Revision}
	})
}

// Scan is like Client.Scan.
func (n *Namespace[T]) Scan(ctx context.Context, span Span, options ...ReadOption) iter.Seq2[Item[T], error] {
	return mapSeq(without(n.client.Scan(ctx, n.prefix.span(span), options...), n.hides), n.item)
}

// Keys is like Client.Keys.
func (n *Namespace[T]) Keys(ctx context.Context, span Span, options ...ReadOption) iter.Seq2[[]byte, error] {
	return mapSeq(n.client.Keys(ctx, n.prefix.span(span), options...), n.prefix.relative)
}

// Count is like Client.Count.
func (n *Namespace[T]) Count(ctx context.Context, span Span, options ...ReadOption) (uint64, error) {
	return n.client.Count(ctx, n.prefix.span(span), options...)
}

// Entries is like Client.Entries.
func (n *Namespace[T]) Entries(ctx context.Context, span Span, options ...ReadOption) iter.Seq2[Entry, error] {
	return mapSeq(n.client.Entries(ctx, n.prefix.span(span), options...), n.prefix.relativeEntry)
}

// EntriesWithValues is like Client.EntriesWithValues. Convert its values with Decode.
func (n *Namespace[T]) EntriesWithValues(ctx context.Context, span Span, options ...ReadOption) iter.Seq2[Entry, error] {
	return mapSeq(n.client.EntriesWithValues(ctx, n.prefix.span(span), options...), n.prefix.relativeEntry)
}

// History is like Client.History.
func (n *Namespace[T]) History(ctx context.Context, key string, options ...ReadOption) iter.Seq2[ItemChange[T], error] {
	return mapSeq(n.client.History(ctx, n.prefix.key(key), options...), func(version Version) ItemChange[T] {
		return n.change(Change{Pair: version.Pair, Kind: version.Kind})
	})
}

// Watch is like Client.Watch.
func (n *Namespace[T]) Watch(ctx context.Context, span Span, options WatchOptions) iter.Seq2[ItemChange[T], error] {
	return mapSeq(without(n.client.Watch(ctx, n.prefix.span(span), options), n.hidesChange), n.change)
}

// WatchBatches is like Client.WatchBatches.
func (n *Namespace[T]) WatchBatches(ctx context.Context, span Span, options WatchOptions) iter.Seq2[ItemBatch[T], error] {
	return mapSeq(without(n.client.WatchBatches(ctx, n.prefix.span(span), options), n.hidesBatch), n.batch)
}

// Lock is like Client.Lock.
func (n *Namespace[T]) Lock(ctx context.Context, name string, options LockOptions) (*Lock, error) {
	lock, err := n.client.Lock(ctx, n.prefix.key(name), options)
	if err != nil {
		return nil, err
	}
	return n.prefix.relativeLock(lock), nil
}

// WithLock is like Client.WithLock.
func (n *Namespace[T]) WithLock(
	ctx context.Context, name string, options LockOptions, work func(context.Context, *Lock) error,
) error {
	return n.client.WithLock(ctx, n.prefix.key(name), options, func(ctx context.Context, lock *Lock) error {
		return work(ctx, n.prefix.relativeLock(lock))
	})
}

// Lead is like Client.Lead.
func (n *Namespace[T]) Lead(
	ctx context.Context, name string, options LeadOptions, work func(context.Context, *Lock) error,
) error {
	return n.client.Lead(ctx, n.prefix.key(name), options, func(ctx context.Context, lock *Lock) error {
		return work(ctx, n.prefix.relativeLock(lock))
	})
}

// Holders is like Client.Holders. The value of a lock does not go through the codec.
func (n *Namespace[T]) Holders(ctx context.Context, name string) iter.Seq2[*Pair, error] {
	return mapSeq(n.client.Holders(ctx, string(n.prefix)+name), func(holder *Pair) *Pair {
		if holder != nil {
			holder.Key = n.prefix.relative(holder.Key)
		}
		return holder
	})
}
