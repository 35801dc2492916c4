package kv

import (
	"fmt"
	"slices"
)

// Item is a pair of a Namespace, a Cache or a Tx. Its Key is relative to the namespace.
type Item[T any] struct {
	Key                                     string
	CreateRevision, ModRevision, KeyVersion uint64

	data []byte
	// namespace is nil if the item has no value.
	namespace *Namespace[T]
}

// Value decodes a new copy of the value. It returns ErrUndecodable if the codec rejects the value, and ErrNotFound
// for a deletion.
func (i Item[T]) Value() (T, error) {
	var none T
	if i.namespace == nil {
		return none, fmt.Errorf("%w: the key %q does not exist", ErrNotFound, i.Key)
	}
	value, err := i.namespace.codec.Decode(slices.Clone(i.data))
	if err != nil {
		return none, fmt.Errorf("%w: the value of %q cannot be decoded: %w", ErrUndecodable, i.namespace.prefix.key(i.Key), err)
	}
	return value, nil
}

// ItemPage is like Page, but has items.
type ItemPage[T any] struct {
	Items    []Item[T]
	Revision uint64
}

// ItemChange is like Change, but has an Item. Only the changes of a watch have a Position.
type ItemChange[T any] struct {
	Item[T]
	Kind     Kind
	Position string
}

// ItemBatch is like Batch, but has items. Only the batches of a watch have a Position.
type ItemBatch[T any] struct {
	Kind     Kind
	Revision uint64
	Changes  []ItemChange[T]
	Position string
}

// Encode returns the bytes of a value, for the checks and operations of Namespace.Txn.
func (n *Namespace[T]) Encode(value T) ([]byte, error) {
	data, err := n.codec.Encode(value)
	if err != nil {
		return nil, fmt.Errorf("%w: the value cannot be encoded: %w", ErrInvalid, err)
	}
	return data, nil
}

// Decode returns the value of a pair from Namespace.Txn or Namespace.EntriesWithValues.
func (n *Namespace[T]) Decode(pair Pair) (T, error) {
	return Item[T]{Key: string(pair.Key), data: pair.Value, namespace: n}.Value()
}

func (n *Namespace[T]) item(pair Pair) Item[T] {
	return Item[T]{
		Key:            string(n.prefix.relative(pair.Key)),
		CreateRevision: pair.CreateRevision,
		ModRevision:    pair.ModRevision,
		KeyVersion:     pair.KeyVersion,
		data:           pair.Value,
		namespace:      n,
	}
}

// valueOf decodes a pair of the store. It returns ErrNotFound for nil.
func (n *Namespace[T]) valueOf(key string, pair *Pair) (T, error) {
	if pair == nil {
		return Item[T]{Key: key}.Value()
	}
	return n.item(*pair).Value()
}

func (n *Namespace[T]) change(change Change) ItemChange[T] {
	item := n.item(change.Pair)
	if change.Kind == KindDelete {
		item.namespace = nil
	}
	return ItemChange[T]{item, change.Kind, change.Position}
}

func (n *Namespace[T]) batch(batch Batch) ItemBatch[T] {
	shown := slices.DeleteFunc(slices.Clone(batch.Changes), n.hidesChange)
	return ItemBatch[T]{batch.Kind, batch.Revision, mapSlice(shown, n.change), batch.Position}
}
