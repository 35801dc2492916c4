package kv

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
)

// maxParallelReads limits the requests that one GetMany has in flight.
const maxParallelReads = 128

// GetMany reads several keys at one revision. It returns a pair for each key in order, or nil for a missing key.
func (c *Client) GetMany(ctx context.Context, keys []string, options ...ReadOption) ([]*Pair, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	ctx, end, err := c.beginSeries(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	for deadline := c.deadlineOf(ctx, 0); ; {
		first, revision, err := c.readPair(ctx, keys[0], options...)
		if err != nil {
			return nil, err
		}
		// At revision 0 the store is empty. It cannot be read, because 0 in a request means the latest revision.
		if revision == 0 {
			return make([]*Pair, len(keys)), nil
		}
		others, err := c.readPairs(ctx, keys[1:], append(slices.Clip(options), AtRevision(revision)))
		if err == nil {
			return slices.Insert(others, 0, first), nil
		}
		if !isRevisionUnreadable(err) || time.Now().After(deadline) {
			return nil, err
		}
	}
}

func (c *Client) readPairs(ctx context.Context, keys []string, options []ReadOption) (all []*Pair, err error) {
	for batch := range slices.Chunk(keys, maxParallelReads) {
		pairs := make([]*Pair, len(batch))
		results := make(chan error)
		for index, key := range batch {
			go func() {
				pair, _, err := c.readPair(ctx, key, options...)
				pairs[index] = pair
				results <- err
			}()
		}
		for range batch {
			err = cmp.Or(err, <-results)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, pairs...)
	}
	return all, nil
}

// readPair returns a pair, or nil for a missing key, together with the revision that was read.
func (c *Client) readPair(ctx context.Context, key string, options ...ReadOption) (_ *Pair, revision uint64, _ error) {
	args, err := getArgs(key, options)
	if err != nil {
		return nil, 0, err
	}
	res, err := call(ctx, c, procGet, args, callOptions{})
	if err != nil && !errors.Is(err, ErrNotFound) {
		return nil, 0, err
	}
	return res.Result.Pair, cmp.Or(args.Revision, res.Header.Revision), nil
}

// isRevisionUnreadable reports whether a series of reads must start again at a new revision.
func isRevisionUnreadable(err error) bool {
	return errors.Is(err, ErrCompacted) || errors.Is(err, ErrFutureRevision)
}
