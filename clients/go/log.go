package kv

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"time"

	wire "sundial.example/kv/gen/kv"
)

// LogOptions selects the revisions of a log. The zero value selects all revisions, without values.
type LogOptions struct {
	// Revision is the newest revision to report. To continue a log, set it to the Next of a page.
	Revision uint64
	// After leaves out this revision and all earlier ones.
	After uint64
	// Since and Until limit the time of the changes. Both are inclusive, and the zero Time means no limit.
	Since, Until time.Time
	// User selects the changes of one author.
	User string
	// WithValues includes the new and the previous value of each change.
	WithValues bool
	// WithLocks includes the changes of lock entries.
	WithLocks bool
	// Limit is the maximum number of revisions. Zero means no limit.
	Limit uint32
	// Serializable reads one server's own data, which may be stale.
	Serializable bool
}

// LogChange is the change of one key in a revision.
type LogChange struct {
	Version
	// Previous is the pair that the change replaced, if values were requested. It is nil if the key is new, or if the
	// pair did not fit in the response. In that case, read it at the previous revision.
	Previous *Pair
}

// LogEntry is one revision of a log, with its changes in the requested range.
type LogEntry struct {
	Revision uint64
	Stamp
	Changes []LogChange
}

// LogPage has the revisions of one response, newest first. It can be empty even if more pages follow.
type LogPage struct {
	Entries []LogEntry
	// Next is the revision at which the log continues, or 0 at its end.
	Next uint64
	// IsCutOff is true on the last page if older matching changes may have been compacted, or have no stamp.
	IsCutOff bool
}

// Log yields the revisions that changed a key range, newest first, each with its time and author. It leaves out the
// keys that the caller may not read. Since, Until and User fail with ErrNoStamps if the cluster records no stamps.
func (c *Client) Log(ctx context.Context, span Span, options LogOptions) iter.Seq2[LogEntry, error] {
	return flatten(ctx, c.LogPages(ctx, span, options), func(page LogPage) []LogEntry { return page.Entries })
}

// LogPages is like Log, but yields pages, which also report whether the log is complete.
func (c *Client) LogPages(ctx context.Context, span Span, options LogOptions) iter.Seq2[LogPage, error] {
	return func(yield func(LogPage, error) bool) {
		args, err := options.args(span)
		if err != nil {
			yield(LogPage{}, err)
			return
		}
		// On the wire, equal bounds would select one key instead of none.
		if span.End != "" && span.Start == span.End {
			return
		}
		for left := options.Limit; options.Limit == 0 || left > 0; {
			args.Limit = min(left, wire.KV_EVENTS_MAX)
			res, err := call(ctx, c, procLog, args, callOptions{})
			if err != nil {
				yield(LogPage{}, err)
				return
			}
			page := LogPage{mapSlice(res.Result.Ok.Entries, logEntryOf), res.Result.Ok.Next, res.Result.Ok.CutOff}
			left -= min(left, uint32(len(page.Entries)))
			args.Revision = page.Next
			if !yield(page, nil) || page.Next == 0 {
				return
			}
		}
	}
}

func (o LogOptions) args(span Span) (wire.KvLogArgs, error) {
	start, end := span.bounds()
	args := wire.KvLogArgs{Spans: []wire.KvSpan{{Start: start, End: end}}, Revision: o.Revision, After: o.After, User: o.User}
	if o.WithValues {
		args.Flags |= wire.KV_LOG_VALUES
	}
	if o.WithLocks {
		args.Flags |= wire.KV_LOG_LOCKS
	}
	if o.Serializable {
		args.Consistency = wire.KV_SERIALIZABLE
	}
	if len(o.User) > wire.KV_USER_MAX {
		return args, fmt.Errorf("%w: the user name has %d bytes; the limit is %d", ErrOutOfLimits, len(o.User), wire.KV_USER_MAX)
	}
	var sinceErr, untilErr error
	args.SinceMs, sinceErr = timeLimit(o.Since)
	args.UntilMs, untilErr = timeLimit(o.Until)
	return args, cmp.Or(sinceErr, untilErr, checkSizes(start, nil), checkSizes(end, nil))
}

// timeLimit returns nil for the zero Time.
func timeLimit(at time.Time) (*uint64, error) {
	if at.IsZero() {
		return nil, nil
	}
	milliseconds, err := unixMilliseconds(at)
	return &milliseconds, err
}

func logEntryOf(entry wire.KvLogEntry) LogEntry {
	changes := mapSlice(entry.Events, func(event wire.KvEvent) LogChange {
		return LogChange{Version{event.Pair, kindOf(event)}, event.Previous}
	})
	return LogEntry{entry.Revision, stampOf(entry.Stamp), changes}
}
