package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	wire "sundial.example/kv/gen/kv"
	"sundial.example/kv/internal/document"
	"sundial.example/kv/internal/fallbackfile"
	"sundial.example/kv/internal/fill"
)

// SettingsOptions configures Client.Settings.
type SettingsOptions struct {
	// FallbackFile is a private file in which the client keeps the last valid settings. It is used if the first load
	// fails with an outage, or finds invalid settings.
	FallbackFile string
	// OnError is called with ErrUndecodable for each invalid change, and with the error that ends the settings, such as
	// ErrOutOfLimits, but not with ErrClosed. By default, the client logs a warning.
	OnError func(error)
	// MaxBytes limits the total size of the keys and values. The default is 64 MiB.
	MaxBytes int
	// WaitForCluster repeats the first load until a server responds or the context ends, unless the fallback file is usable.
	WaitForCluster bool
}

// LiveSettings is a document as one value that follows the store, also after a restore. An invalid change, an outage or
// a denial leaves the last valid value in place. It is safe for concurrent use.
type LiveSettings[T any] struct {
	prefixes []string
	fill     fill.Func[T]
	feed     *cacheFeed
	// file is nil if there is no fallback file.
	file     *fallbackfile.File
	accepted atomic.Pointer[acceptedSettings[T]]
	// validCount is the latest stateCount at which the cache had the accepted state.
	validCount atomic.Uint64
	// examined is the store's latest state that was examined, and examinedCount is its stateCount.
	examined      []document.Pair
	examinedCount uint64
	unsaved       wakeup
	goroutines    sync.WaitGroup
}

// acceptedSettings is a valid value, and the state that it was read from.
type acceptedSettings[T any] struct {
	value T
	state []document.Pair
	// replaced is closed when there is a newer value.
	replaced chan struct{}
}

// Settings reads the document under a prefix, such as "shop/", into the struct T, and follows its changes until the
// settings are closed. The context applies only to the first load.
//
//	type Shop struct {
//		Host    string                                        // required
//		Timeout time.Duration `default:"5s"`
//		Proxy   *url.URL                                      // optional
//		Scrape  bool          `config:"prometheus.io/scrape"` // an exact name
//	}
//
// Names match regardless of case, "-" and "_". If T or a type in it has a method Validate() error, it can reject a
// value. Settings fails with ErrUndecodable if the first document is invalid.
func (c *Client) Settings[T any](ctx context.Context, prefix string, options SettingsOptions) (*LiveSettings[T], error) {
	return c.LayeredSettings[T](ctx, []string{prefix}, options)
}

// LayeredSettings is like Settings, but merges the documents of several prefixes at one revision. Later prefixes win.
func (c *Client) LayeredSettings[T any](ctx context.Context, prefixes []string, options SettingsOptions) (*LiveSettings[T], error) {
	prefixes = slices.Clone(prefixes)
	spans, err := spansOfLayers(prefixes)
	if err != nil {
		return nil, err
	}
	if options.MaxBytes < 0 {
		return nil, fmt.Errorf("%w: MaxBytes must not be negative; got %d", ErrInvalid, options.MaxBytes)
	}
	fillValue, err := fill.For[T]()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	// The type checks the whole document, and not single values.
	state := newCacheState(cmp.Or(options.MaxBytes, defaultCacheBytes), func(Pair) error { return nil })
	feed := &cacheFeed{client: c, spans: spans, followsRestores: true, state: state, hurry: newWakeup()}
	feed.reports.onError = options.OnError
	s := &LiveSettings[T]{prefixes: prefixes, fill: fillValue, feed: feed, unsaved: newWakeup()}
	var saved []document.Pair
	if options.FallbackFile != "" {
		if s.file, saved, err = fallbackfile.Open(options.FallbackFile, prefixes); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
		}
	}
	if err := s.loadFirst(ctx, saved, options.WaitForCluster); err != nil {
		return nil, err
	}
	feed.start()
	s.goroutines.Go(s.examineChanges)
	s.goroutines.Go(s.saveChanges)
	return s, nil
}

// Settings is like Client.Settings. The namespace's codec does not apply.
func (n *Namespace[V]) Settings[T any](ctx context.Context, prefix string, options SettingsOptions) (*LiveSettings[T], error) {
	return n.client.Settings[T](ctx, string(n.prefix)+prefix, options)
}

// LayeredSettings is like Client.LayeredSettings. The namespace's codec does not apply.
func (n *Namespace[V]) LayeredSettings[T any](ctx context.Context, prefixes []string, options SettingsOptions) (*LiveSettings[T], error) {
	whole := mapSlice(prefixes, func(prefix string) string { return string(n.prefix) + prefix })
	return n.client.LayeredSettings[T](ctx, whole, options)
}

// spansOfLayers leaves out each prefix whose keys are also under another.
func spansOfLayers(prefixes []string) (spans []Span, _ error) {
	if len(prefixes) == 0 || len(prefixes) > wire.KV_SPANS_MAX {
		return nil, fmt.Errorf("%w: a document must have between 1 and %d prefixes; got %d", ErrInvalid, wire.KV_SPANS_MAX, len(prefixes))
	}
	for _, prefix := range slices.Sorted(slices.Values(prefixes)) {
		if !strings.HasSuffix(prefix, "/") {
			return nil, fmt.Errorf(`%w: the prefix of settings must end with a slash, as in "shop/"; got %q`, ErrInvalid, prefix)
		}
		if len(spans) == 0 || !spans[len(spans)-1].contains(prefix) {
			spans = append(spans, Prefix(prefix))
		}
	}
	return spans, nil
}

// Value returns the last valid value, without a request. Its maps, slices and pointers are shared, so do not modify them.
func (s *LiveSettings[T]) Value() T { return s.accepted.Load().value }

// IsCurrent is false while the value may be outdated: during an outage or a denial, after an invalid change, and after
// the end of the settings.
func (s *LiveSettings[T]) IsCurrent() bool {
	isFollowing := s.feed.state.isCurrent() && s.feed.job.denial.Load() == nil
	stateCount, _ := s.feed.state.count()
	return isFollowing && s.validCount.Load() == stateCount
}

// Values yields the current value, and then the newest value after each valid change. A slow loop skips values. The
// loop ends without an error when ctx ends, or when the settings or their client are closed. Beyond MaxBytes, it
// ends with ErrOutOfLimits. An error comes with the last valid value.
func (s *LiveSettings[T]) Values(ctx context.Context) iter.Seq2[T, error] {
	state := s.feed.state
	return func(yield func(T, error) bool) {
		for ctx.Err() == nil {
			accepted := s.accepted.Load()
			err := state.err()
			if errors.Is(err, ErrClosed) || !yield(accepted.value, err) || err != nil {
				return
			}
			select {
			case <-accepted.replaced:
			case <-ctx.Done():
			case <-state.ctx.Done():
			}
		}
	}
}

// Close stops following the store, and waits for a pending write of the fallback file. Value still works afterwards.
func (s *LiveSettings[T]) Close() error {
	s.feed.state.end(ErrClosed)
	s.goroutines.Wait()
	return nil
}

// loadFirst gets the first value, from the store or else from the saved state, which is nil if there is none (rule 21.10).
func (s *LiveSettings[T]) loadFirst(ctx context.Context, saved []document.Pair, waitsForCluster bool) error {
	s.feed.job.waitsForCluster = waitsForCluster && saved == nil
	err := s.feed.loadFirst(ctx)
	if saved != nil && isOutage(err) && !errors.Is(err, context.Canceled) {
		if s.startFrom(saved, err.Error()) {
			return nil
		}
		if saved = nil; waitsForCluster {
			s.feed.job.waitsForCluster = true
			err = s.feed.loadFirst(ctx)
		}
	}
	if err != nil {
		return err
	}
	s.examined = s.takeState()
	if err = s.accept(s.examined); err == nil {
		s.validCount.Store(s.examinedCount)
		s.save()
		return nil
	}
	if saved == nil || !s.startFrom(saved, "the stored settings are invalid") {
		return err
	}
	s.report(err)
	return nil
}

// startFrom returns false if the state of the fallback file is invalid.
func (s *LiveSettings[T]) startFrom(saved []document.Pair, reason string) bool {
	if err := s.accept(saved); err != nil {
		s.file.Warn("is not used", summaryOf(err))
		return false
	}
	s.file.Warn("is used for now", reason)
	return true
}

// takeState returns the cache's state in key order.
func (s *LiveSettings[T]) takeState() []document.Pair {
	var pairs []*Pair
	pairs, s.examinedCount = s.feed.state.countedState()
	state := mapSlice(pairs, func(pair *Pair) document.Pair {
		return document.Pair{Key: string(pair.Key), Value: string(pair.Value)}
	})
	document.Sort(state)
	return state
}

// accept makes a state the current value, unless it is invalid.
func (s *LiveSettings[T]) accept(state []document.Pair) error {
	var value T
	root, err := document.OfLayers(s.prefixes, state)
	if err == nil {
		value, err = s.fill(root, func(path string) string { return document.KeyOf(s.prefixes, state, path) })
	}
	if err != nil {
		return fmt.Errorf("%w: the settings under %q are invalid: %w", ErrUndecodable, strings.Join(s.prefixes, ", "), err)
	}
	if previous := s.accepted.Swap(&acceptedSettings[T]{value, state, make(chan struct{})}); previous != nil {
		close(previous.replaced)
	}
	return nil
}

func (s *LiveSettings[T]) examineChanges() {
	defer close(s.unsaved)
	for {
		stateCount, advanced := s.feed.state.count()
		if stateCount != s.examinedCount {
			state := s.takeState()
			// A cache that has ended may hold a revision that exceeds its limit.
			if s.feed.state.err() != nil {
				return
			}
			s.examine(state)
		}
		select {
		case <-advanced:
		case <-s.feed.state.ctx.Done():
			return
		}
	}
}

func (s *LiveSettings[T]) examine(state []document.Pair) {
	wasExamined := s.examined != nil && slices.Equal(state, s.examined)
	s.examined = state
	if !slices.Equal(state, s.accepted.Load().state) {
		if wasExamined {
			return
		}
		if err := s.accept(state); err != nil {
			s.report(err)
			return
		}
		s.unsaved.signal()
	}
	s.validCount.Store(s.examinedCount)
}

func (s *LiveSettings[T]) report(err error) {
	if s.feed.reports.onError != nil {
		s.feed.reports.call(err)
	} else {
		slog.Warn("the Sundial settings are invalid, and keep their last valid value", "error", summaryOf(err))
	}
}

// summaryOf leaves out the errors of the program's own validation, which may quote a secret.
func summaryOf(err error) string {
	if mismatch, ok := errors.AsType[*fill.Mismatch](err); ok {
		return mismatch.Summary()
	}
	return err.Error()
}

func (s *LiveSettings[T]) saveChanges() {
	for range s.unsaved {
		s.save()
	}
}

func (s *LiveSettings[T]) save() {
	if s.file != nil {
		s.file.Save(s.accepted.Load().state)
	}
}
