package kv

import (
	"cmp"
	"iter"

	wire "sundial.example/kv/gen/kv"
)

// keyPrefix translates between the keys of a namespace and the keys of the store.
type keyPrefix string

// key returns the store's key. An empty key stays empty, so that it is still rejected.
func (p keyPrefix) key(key string) string {
	if key == "" {
		return ""
	}
	return string(p) + key
}

// span returns the store's range. It leaves out the key that equals the prefix, whose relative key would be empty.
func (p keyPrefix) span(span Span) Span {
	if p == "" {
		return span
	}
	return Span{p.key(cmp.Or(span.Start, "\x00")), cmp.Or(p.key(span.End), Prefix(string(p)).End)}
}

// deletedSpan is like span, but a range without bounds stays unbounded, so that it is still rejected.
func (p keyPrefix) deletedSpan(span Span) Span {
	if span == (Span{}) {
		return span
	}
	return p.span(span)
}

func (p keyPrefix) branch(branch Branch) Branch {
	return Branch{mapSlice(branch.Checks, p.check), mapSlice(branch.Ops, p.op)}
}

func (p keyPrefix) check(check Check) Check {
	if check.Field == wire.KV_SPAN_COUNT || check.Field == wire.KV_SPAN_CHANGE {
		check.Key, check.End = p.span(Span{string(check.Key), string(check.End)}).bounds()
	} else {
		check.Key = []byte(p.key(string(check.Key)))
	}
	return check
}

func (p keyPrefix) op(op Op) Op {
	switch op.Kind {
	case wire.KV_OP_RANGE:
		op.Key, op.End = p.span(spanOf(op)).bounds()
	case wire.KV_OP_DELETE_SPAN:
		op.Key, op.End = p.deletedSpan(spanOf(op)).bounds()
	case wire.KV_OP_PUT_NUMBERED:
		op.Key = append([]byte(p), op.Key...)
	default:
		op.Key = []byte(p.key(string(op.Key)))
	}
	return op
}

func (p keyPrefix) relative(key []byte) []byte { return key[len(p):] }

func (p keyPrefix) relativeEntry(entry Entry) Entry {
	entry.Key = p.relative(entry.Key)
	return entry
}

func (p keyPrefix) relativeLock(lock *Lock) *Lock {
	return &Lock{lock.kept, lock.Place[len(p):], lock.Ticket}
}

func mapSlice[From, To any](items []From, convert func(From) To) []To {
	converted := make([]To, len(items))
	for index, item := range items {
		converted[index] = convert(item)
	}
	return converted
}

func mapSeq[From, To any](items iter.Seq2[From, error], convert func(From) To) iter.Seq2[To, error] {
	return func(yield func(To, error) bool) {
		for item, err := range items {
			var converted To
			if err == nil {
				converted = convert(item)
			}
			if !yield(converted, err) {
				return
			}
		}
	}
}

func without[T any](items iter.Seq2[T, error], isLeftOut func(T) bool) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for item, err := range items {
			if (err != nil || !isLeftOut(item)) && !yield(item, err) {
				return
			}
		}
	}
}
