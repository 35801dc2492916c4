// The driver of the client in Go; see ../driver.ts.
package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"sundial.example/kv"
)

var (
	config     kv.Config
	client     *kv.Client
	nextBatch  func() (kv.ItemBatch[[]byte], error, bool)
	nextHolder func() (*kv.Pair, error, bool)
	lease      *kv.Lease
	lock       *kv.Lock

	withLocks      bool
	prefixes       []string
	waitForCluster bool
	isShared       bool

	cache        *kv.Cache[[]byte]
	nextChanges  func() (kv.ItemBatch[[]byte], error, bool)
	registration *kv.Registration[[]byte]
	losses       atomic.Int32
	outages      atomic.Value
	// runs counts the starts of the callback of the latest lead or steps command.
	runs     atomic.Int32
	isPaused atomic.Bool
	resumed  = make(chan struct{})

	// endedCalls has the calls that the hook has reported since the last calls command.
	endedCalls = make(chan string, 10_000)
	waitsBegun atomic.Int32

	cancelWatch func()
	// These belong to the command that runs in the background.
	cancelBackground func()
	backgroundAnswer chan string
)

func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

func ms(text string) time.Duration { return time.Duration(number(text)) * time.Millisecond }

func ifRevision(text string, options ...kv.PutOption) []kv.PutOption {
	if text == "" {
		return options
	}
	return append(options, kv.IfRevision(number(text)))
}

func reading(options ...kv.ReadOption) []kv.ReadOption {
	if withLocks {
		return append(options, kv.WithLocks())
	}
	return options
}

func joined[T any](items iter.Seq2[T, error], text func(T) string) (any, error) {
	var texts []string
	for item, err := range items {
		if err != nil {
			return nil, err
		}
		texts = append(texts, text(item))
	}
	return strings.Join(texts, " "), nil
}

// scope returns the namespace that the namespace commands have entered. At first, it is the whole store.
func scope() *kv.Namespace[[]byte] {
	namespace := client.Namespace("")
	for _, prefix := range prefixes {
		namespace = namespace.Namespace(prefix)
	}
	return namespace
}

// valueOf returns an empty string for a deletion.
func valueOf(item kv.Item[[]byte]) string {
	value, _ := item.Value()
	return string(value)
}

func itemText(item kv.Item[[]byte]) string { return item.Key + "=" + valueOf(item) }

func textsOf[T any](items []T, text func(T) string) (texts []string) {
	for _, item := range items {
		texts = append(texts, text(item))
	}
	return texts
}

func orDash(value []byte, err error) (string, error) {
	if errors.Is(err, kv.ErrNotFound) {
		return "-", nil
	}
	return string(value), err
}

// race runs concurrent increments, and counts their distinct results.
func race(count int, increment func() (int64, error)) int {
	var group sync.WaitGroup
	var mu sync.Mutex
	sums := map[int64]bool{}
	for range count {
		group.Go(func() {
			sum, err := increment()
			if err != nil {
				log.Fatal(err)
			}
			mu.Lock()
			defer mu.Unlock()
			sums[sum] = true
		})
	}
	group.Wait()
	return len(sums)
}

func bulk(ctx context.Context, prefix string, count, size int) (_ int, err error) {
	value := make([]byte, size)
	results := make(chan error)
	for index := range count {
		go func() {
			_, err := client.Put(ctx, fmt.Sprint(prefix, index), value)
			results <- err
		}()
	}
	for range count {
		err = cmp.Or(err, <-results)
	}
	return count, err
}

// reuse writes three keys from one buffer, and reads them back.
func reuse(ctx context.Context, prefix string) (string, error) {
	buffer := make([]byte, 1)
	var ops []kv.Op
	for _, buffer[0] = range []byte("abc") {
		ops = append(ops, kv.Put(prefix+string(buffer), buffer))
	}
	_, err := client.Txn(ctx, kv.Do(ops...))
	var values [][]byte
	for _, op := range ops {
		pair, getErr := client.Get(ctx, string(op.Key))
		err = cmp.Or(err, getErr)
		values = append(values, pair.Value)
	}
	return string(slices.Concat(values...)), err
}

func lockEntries(ctx context.Context, prefix string) (string, error) {
	var keys []string
	for entry, err := range client.Entries(ctx, kv.Prefix(prefix), kv.WithLocks()) {
		if err != nil {
			return "", err
		}
		if entry.IsLock {
			keys = append(keys, string(entry.Key))
		}
	}
	return strings.Join(keys, " "), nil
}

func replace(ctx context.Context, prefix string) (string, error) {
	deleteSpan := kv.DeleteSpan
	if withLocks {
		deleteSpan = kv.DeleteSpanWithLocks
	}
	key := prefix + "new"
	done, err := client.Txn(ctx, kv.Do(deleteSpan(kv.Prefix(prefix), 0), kv.Put(key, []byte("new")), kv.Get(key)))
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%d %s", done.Results[0].Number, done.Results[2].Pairs[0].Value), nil
}

func resign(ctx context.Context, name, how string) (isHeld bool, err error) {
	err = client.WithLock(ctx, name, kv.LockOptions{}, func(ctx context.Context, own *kv.Lock) (err error) {
		switch how {
		case "delete":
			_, err = client.Delete(ctx, own.Place)
		case "txn":
			_, err = client.Txn(ctx, kv.If(kv.Exists(own.Place)).Then(kv.Delete(own.Place)))
		case "untaken":
			_, err = client.Txn(ctx, kv.If(kv.Missing(own.Place)).Then(kv.Delete(own.Place)), kv.Do())
		}
		isHeld = own.Err() == nil
		return err
	})
	return isHeld, err
}

func do(ctx context.Context, command, key string, w []string) (_ any, err error) {
	switch command {
	case "put":
		return scope().Put(ctx, key, []byte(w[0]), ifRevision(w[1])...)
	case "expiring":
		return client.Put(ctx, key, nil, ifRevision(w[1], kv.TTL(ms(w[0])))...)
	case "get":
		item, err := scope().Get(ctx, key, kv.AtRevision(uint64(number(w[0]))))
		if errors.Is(err, kv.ErrNotFound) {
			return "-", nil
		}
		return valueOf(item), err
	case "delete":
		if w[0] == "" {
			return client.Delete(ctx, key)
		}
		return client.Delete(ctx, key, kv.IfRevision(number(w[0])))
	case "update":
		return client.Put(ctx, key, []byte(w[0]), kv.IfExists)
	case "misuse":
		_, leaseAndTTL := client.Put(ctx, key, nil, kv.LeaseID{1}, kv.TTL(time.Minute))
		_, twoConditions := client.Put(ctx, key, nil, kv.IfExists, kv.IfRevision(1))
		_, countByLevel := client.Count(ctx, kv.Prefix(key), kv.Levels('/'))
		_, limitedGet := client.Get(ctx, key, kv.Limit(1))
		rejected := 0
		for _, err := range []error{leaseAndTTL, twoConditions, countByLevel, limitedGet} {
			if errors.Is(err, kv.ErrInvalid) {
				rejected++
			}
		}
		return rejected, nil
	case "add-existing":
		return client.AddIfExists(ctx, key, 1)
	case "add":
		return client.Add(ctx, key, 1)
	case "race":
		return race(number(w[0]), func() (int64, error) { return client.Add(ctx, key, 1) }), nil
	case "scan":
		options := reading(kv.Limit(uint32(number(w[0]))))
		if w[1] != "" {
			options = append(options, kv.Reverse())
		}
		return joined(scope().Scan(ctx, kv.Prefix(key), options...), itemText)
	case "levels":
		return joined(client.Keys(ctx, kv.Prefix(key), reading(kv.Levels('/'))...), func(key []byte) string { return string(key) })
	case "count":
		return scope().Count(ctx, kv.Prefix(key), reading()...)
	case "with-locks":
		withLocks = true
	case "lock-entries":
		return lockEntries(ctx, key)
	case "replace":
		return replace(ctx, key)
	case "spare-and-add":
		_, err := client.Txn(ctx, kv.Do(kv.DeleteSpan(kv.Prefix(key), 0), kv.Add(w[0], 1)))
		return "-", err
	case "resign":
		return resign(ctx, key, w[0])
	case "clear":
		if withLocks {
			return scope().DeleteSpanWithLocks(ctx, kv.Prefix(key))
		}
		return scope().DeleteSpan(ctx, kv.Prefix(key))
	case "reserve":
		done, err := scope().Txn(ctx, kv.If(kv.Missing(key)).Then(kv.Put(key, []byte(w[0]))), kv.Do(kv.Get(key)))
		if done.Branch == 0 {
			return "reserved", err
		}
		return string(done.Results[0].Pairs[0].Value), err
	case "watch":
		ctx, cancelWatch = context.WithCancel(ctx)
		nextBatch, _ = iter.Pull2(scope().WatchBatches(ctx, kv.Prefix(key), kv.WatchOptions{WithState: true, After: w[0], WithLocks: withLocks}))
	case "next":
		batch := kv.ItemBatch[[]byte]{Kind: kv.KindProgress}
		for batch.Kind == kv.KindProgress {
			batch, err, _ = nextBatch()
		}
		var text strings.Builder
		text.WriteString(fmt.Sprintf("%s@%s", batch.Kind, batch.Position))
		for _, change := range batch.Changes {
			text.WriteString(fmt.Sprintf(" %s,%s,%s@%s", change.Kind, change.Key, valueOf(change.Item), change.Position))
		}
		return text.String(), err
	case "lease":
		lease, err = client.Lease(ctx, ms(key))
	case "leased":
		return client.Put(ctx, key, nil, ifRevision(w[0], lease)...)
	case "end":
		err = lease.Release(ctx)
	case "lock":
		acquired, err := scope().Lock(ctx, key, kv.LockOptions{TTL: ms(w[0]), Value: []byte(w[1]), NoWait: w[2] != ""})
		if err != nil {
			return nil, err
		}
		lock = acquired
		return lock.Ticket, nil
	case "lock-with-limit":
		limit, _ := strconv.Atoi(w[0])
		acquired, err := scope().Lock(ctx, key, kv.LockOptions{TTL: 10 * time.Minute, Limit: limit, NoWait: w[1] != ""})
		if err != nil {
			return nil, err
		}
		lock = acquired
		return lock.Ticket, nil
	case "held":
		return lock.Context().Err() == nil, nil
	case "lost":
		<-lock.Context().Done()
	case "fenced":
		done, err := scope().Txn(ctx, kv.If(kv.Exists(lock.Place)).Then(kv.Put(key, nil)))
		return done.Revision, err
	case "release":
		// Only in Go does an explicit release report a loss. The command "scoped" checks that.
		hasEnded := lock.Err() != nil
		if err = lock.Release(ctx); hasEnded && errors.Is(err, kv.ErrLost) {
			err = nil
		}
	case "scoped":
		err = holdInScope(ctx, key, w[0])
	case "leave":
		ended, cancel := context.WithCancel(ctx)
		cancel()
		err = client.Shutdown(ended)
	case "observe":
		nextHolder, _ = iter.Pull2(client.Holders(ctx, key))
	case "holder":
		var holder *kv.Pair
		if holder, err, _ = nextHolder(); holder != nil {
			return string(holder.Value), nil
		}
	case "close":
		err = client.Close()
	case "shutdown":
		err = client.Shutdown(ctx)
	case "shutdown-within":
		limited, cancel := context.WithTimeout(ctx, ms(key))
		defer cancel()
		if err = client.Shutdown(limited); errors.Is(err, context.DeadlineExceeded) {
			err = nil
		}
	case "servers":
		client.Close()
		config.Servers = strings.Split(key, ",")
		client, err = kv.New(config)
	case "setenv":
		value, _ := url.PathUnescape(w[0])
		err = os.Setenv(key, value)
	case "from-environment":
		client.Close()
		directory, _ := url.PathUnescape(key)
		created, err := kv.New(kv.Config{Certs: directory})
		if errors.Is(err, kv.ErrInvalid) {
			return "names " + regexp.MustCompile(`SUNDIAL_\w+`).FindString(err.Error()), nil
		}
		client = created
		return "-", err
	case "key-texts":
		return keyTexts(ctx, key)
	case "nearest":
		client.Close()
		config.PreferNearest = true
		client, err = kv.New(config)
	case "discover":
		client.Close()
		config.DiscoverMembers = true
		client, err = kv.New(config)
	case "report-outages", "report-outages-and-fail":
		client.Close()
		outages.Store("")
		config.OnOutage = func(err error) {
			if recordOutage(err); command == "report-outages-and-fail" {
				panic("a bug in the callback")
			}
		}
		client, err = kv.New(config)
	case "report-calls", "report-calls-and-lock-waits", "report-calls-and-fail":
		client.Close()
		config.OnCall = recordCall
		config.ReportLockWaits = command == "report-calls-and-lock-waits"
		if command == "report-calls-and-fail" {
			config.OnCall = failingHook
		}
		client, err = kv.New(config)
	case "traced":
		return answerTo(context.WithValue(ctx, labelKey{}, key), w), nil
	case "waits-begun":
		return waitsBegun.Load(), nil
	case "calls":
		return takeCalls(), nil
	case "busy":
		// Go has no event loop.
	case "stopping":
		select {
		case <-lock.Stopping():
			return true, nil
		default:
			return false, nil
		}
	case "shutdown-soon":
		go client.Shutdown(ctx)
	case "writers":
		return writeUntilFailure(ctx, key, number(w[0])), nil
	case "outages":
		return outages.Load(), nil
	case "txn-keeping":
		flagged := kv.If(kv.Exists(key)).Then(kv.PutKeepingExpiry(w[0], []byte("first")))
		done, err := client.Txn(ctx, flagged, kv.Do(kv.PutKeepingExpiry(w[1], []byte("second"))))
		return done.Branch, err
	case "put-keeping":
		return client.Put(ctx, key, []byte(w[0]), kv.KeepExpiry)
	case "add-expiring":
		return client.AddExpiring(ctx, key, 1, ms(w[0]))
	case "within":
		limited, cancel := context.WithTimeout(ctx, ms(key))
		defer cancel()
		return answerTo(limited, w), nil
	case "start":
		ctx, cancelBackground = context.WithCancel(ctx)
		if key == "next" {
			cancelBackground = cancelWatch
		}
		answer := make(chan string, 1)
		backgroundAnswer = answer
		go func() { answer <- answerTo(ctx, append([]string{key}, w...)) }()
	case "cancel":
		cancelBackground()
	case "result":
		return <-backgroundAnswer, nil
	case "bulk":
		return bulk(ctx, key, number(w[0]), number(w[1]))
	case "size":
		pair, err := client.Get(ctx, key)
		return len(pair.Value), err
	case "reuse":
		return reuse(ctx, key)
	case "lease-held":
		return lease.Err() == nil, nil
	case "keep":
		var id kv.LeaseID
		if id, err = kv.ParseLeaseID(key); err == nil {
			lease, err = client.KeepLease(ctx, id)
		}
	case "guarded":
		err = client.WithLock(ctx, key, kv.LockOptions{TTL: ms(w[0])}, func(ctx context.Context, _ *kv.Lock) error {
			<-ctx.Done()
			return nil
		})
	case "history":
		return joined(client.History(ctx, key), func(v kv.Version) string { return fmt.Sprintf("%s,%s", v.Kind, v.Value) })
	case "log":
		options := logOptions(w)
		return joined(scope().Log(ctx, kv.Prefix(key), options), func(entry kv.ItemLogEntry[[]byte]) string {
			return logEntryText(entry, options.WithValues)
		})
	case "log-cut-off":
		var last kv.LogPage
		for last, err = range client.LogPages(ctx, kv.Prefix(key), kv.LogOptions{}) {
		}
		return last.IsCutOff, err
	case "stamps":
		return stamps(ctx, strings.Fields(key+" "+strings.Join(w, " ")))
	case "revision-at":
		return client.RevisionAt(ctx, timeOf(key))
	case "entries":
		return joined(client.Entries(ctx, kv.Prefix(key), reading()...), func(e kv.Entry) string { return fmt.Sprintf("%s=%d", e.Key, e.Size) })
	default:
		return doRecipe(ctx, command, key, w)
	}
	return "-", err
}

func timeOf(text string) time.Time { return time.UnixMilli(int64(number(text))) }

func stampText(stamp kv.Stamp) string {
	when := "?"
	if !stamp.Time.IsZero() {
		when = fmt.Sprint(stamp.Time.UnixMilli())
	}
	if stamp.IsExpiry {
		return when + ",expiry"
	}
	return when + "," + cmp.Or(stamp.Author, "?")
}

func stamps(ctx context.Context, words []string) (string, error) {
	var keys []kv.KeyAt
	for _, word := range words {
		key, revision, _ := strings.Cut(word, "@")
		keys = append(keys, kv.KeyAt{Key: key, Revision: uint64(number(revision))})
	}
	found, err := scope().Stamps(ctx, keys)
	return strings.Join(textsOf(found, stampText), " "), err
}

func logOptions(words []string) (options kv.LogOptions) {
	for _, word := range words {
		switch name, text, _ := strings.Cut(word, "="); name {
		case "values":
			options.WithValues = true
		case "locks":
			options.WithLocks = true
		case "since":
			options.Since = timeOf(text)
		case "until":
			options.Until = timeOf(text)
		case "user":
			options.User = text
		case "limit":
			options.Limit = uint32(number(text))
		case "after":
			options.After = uint64(number(text))
		case "revision":
			options.Revision = uint64(number(text))
		}
	}
	return options
}

func logEntryText(entry kv.ItemLogEntry[[]byte], hasValues bool) string {
	var text strings.Builder
	text.WriteString(fmt.Sprint(entry.Revision, ",", stampText(entry.Stamp)))
	for _, change := range entry.Changes {
		text.WriteString(fmt.Sprintf(",%s:%s", change.Kind, change.Key))
		previous := "-"
		if change.Previous != nil {
			previous = valueOf(*change.Previous)
		}
		if hasValues {
			text.WriteString(":" + previous + ">" + valueOf(change.Item))
		}
	}
	return text.String()
}

func recordOutage(err error) {
	word := " up"
	if err != nil {
		word = " down"
	}
	outages.Store(strings.TrimSpace(outages.Load().(string) + word))
}

type labelKey struct{}

func recordCall(ctx context.Context, call kv.Call) func(kv.CallResult) {
	if call.Operation == "wait" {
		waitsBegun.Add(1)
	}
	label, _ := ctx.Value(labelKey{}).(string)
	kind := "foreground"
	if call.Background {
		kind = "background"
	}
	return func(result kv.CallResult) {
		endedCalls <- fmt.Sprintf("%s,%s,%s,%d,%s,%s,%d,%d", call.Operation, result.Outcome, cmp.Or(result.Server, "-"),
			result.Attempts, kind, cmp.Or(label, "-"), result.Queued.Milliseconds(), result.Duration.Milliseconds())
	}
}

func failingHook(_ context.Context, call kv.Call) func(kv.CallResult) {
	if call.Operation == "get" {
		panic("a bug at the start")
	}
	return func(kv.CallResult) { panic("a bug at the end") }
}

func takeCalls() string {
	var calls []string
	for range len(endedCalls) {
		calls = append(calls, <-endedCalls)
	}
	return cmp.Or(strings.Join(calls, " "), "-")
}

// concurrently runs work in count goroutines, and returns their results.
func concurrently[T any](count int, work func() T) (all []T) {
	results := make(chan T)
	for range count {
		go func() { results <- work() }()
	}
	for range count {
		all = append(all, <-results)
	}
	return all
}

func writeUntilFailure(ctx context.Context, key string, writers int) string {
	var successes atomic.Int32
	codes := concurrently(writers, func() string {
		for ; ; successes.Add(1) {
			if _, err := client.Add(ctx, key, 1); err != nil {
				var code kv.Code
				errors.As(err, &code)
				return string(code)
			}
		}
	})
	slices.Sort(codes)
	return fmt.Sprint(successes.Load(), " ", strings.Join(slices.Compact(codes), ","))
}

// pause blocks a callback until the resume command.
func pause() {
	isPaused.Store(true)
	<-resumed
}

// serve waits for its signal, pauses, and returns.
func serve(ctx context.Context, _ *kv.Lock) error {
	runs.Add(1)
	<-ctx.Done()
	pause()
	return ctx.Err()
}

// runSteps returns what the last run of an update has read. It relies on Update to report the errors of the Tx.
func runSteps(ctx context.Context, steps []string) (string, error) {
	var read []string
	runs.Store(0)
	err := client.Update(ctx, func(tx *kv.Tx[[]byte]) error {
		read = nil
		runs.Add(1)
		for _, step := range steps {
			switch words := strings.Split(step, ","); words[0] {
			case "get":
				text, _ := orDash(tx.Get(words[1]))
				read = append(read, text)
			case "range":
				items, _ := tx.Range(kv.Prefix(words[1]))
				read = append(read, textsOf(items, itemText)...)
			case "put":
				tx.Put(words[1], []byte(words[2]))
			case "delete":
				tx.Delete(words[1])
			case "pause":
				if runs.Load() == 1 {
					pause()
				}
			case "fail":
				return kv.ErrOutOfLimits
			}
		}
		return nil
	})
	return strings.Join(read, " "), err
}

func increment(ctx context.Context, key string) (sum int64, err error) {
	err = kv.WithCodec(scope(), kv.JSON[int64]()).Update(ctx, func(tx *kv.Tx[int64]) error {
		previous, _ := tx.Get(key)
		sum = previous + 1
		return tx.Put(key, sum)
	})
	return sum, err
}

// incrementAround runs an update that calls between after its read, and returns the number of its runs.
func incrementAround(ctx context.Context, key string, between func(run int) error) (ownRuns int, err error) {
	err = kv.WithCodec(scope(), kv.JSON[int64]()).Update(ctx, func(tx *kv.Tx[int64]) error {
		ownRuns++
		runs.Add(1)
		previous, _ := tx.Get(key)
		return errors.Join(between(ownRuns), tx.Put(key, previous+1))
	})
	return ownRuns, err
}

func backlog(ctx context.Context, key string, count int, delay time.Duration) string {
	runs.Store(0)
	var committed atomic.Int32
	allRuns := concurrently(count, func() int {
		ownRuns, err := incrementAround(ctx, key, func(int) error {
			time.Sleep(delay)
			return nil
		})
		if err == nil {
			committed.Add(1)
		}
		return ownRuns
	})
	return fmt.Sprint(committed.Load(), slices.Max(allRuns))
}

// burst starts one update for each list of keys, such as "a,b", which adds 1 to each key. It returns the runs of all.
func burst(ctx context.Context, lists []string) (any, error) {
	runs.Store(0)
	var started atomic.Int32
	failures := concurrently(len(lists), func() error {
		keys := strings.Split(lists[started.Add(1)-1], ",")
		return kv.WithCodec(scope(), kv.JSON[int64]()).Update(ctx, func(tx *kv.Tx[int64]) (err error) {
			runs.Add(1)
			for _, key := range keys {
				previous, _ := tx.Get(key)
				err = tx.Put(key, previous+1)
			}
			return err
		})
	})
	return runs.Load(), errors.Join(failures...)
}

func nested(ctx context.Context, key string) error {
	_, err := incrementAround(ctx, key, func(run int) (err error) {
		if run <= 2 {
			_, err = increment(ctx, key)
		}
		return err
	})
	return err
}

func hangInSecondRun(ctx context.Context, key string) error {
	_, err := incrementAround(ctx, key, func(run int) error {
		if run == 2 {
			<-ctx.Done()
		}
		return nil
	})
	return err
}

var (
	cacheCodec = kv.Bytes()
	// cacheErrors holds the codes that the latest cache has reported, as one string.
	cacheErrors atomic.Value
)

func noteCacheError(err error) {
	code, _ := errors.AsType[kv.Code](err)
	cacheErrors.Store(strings.TrimSpace(fmt.Sprint(cacheErrors.Load(), " ", string(code))))
}

func cachedNumbers(ctx context.Context, prefix string) (string, error) {
	numbers, err := kv.WithCodec(client.Namespace(prefix), kv.JSON[int]()).Cache(ctx, kv.Span{}, kv.CacheOptions{})
	if err != nil {
		return "", err
	}
	defer numbers.Close()
	items, err := numbers.Entries()
	texts := textsOf(items, func(item kv.Item[int]) string {
		value, err := item.Value()
		if code := kv.Code(""); errors.As(err, &code) {
			return fmt.Sprint(item.Key, "=", code)
		}
		return fmt.Sprint(item.Key, "=", value)
	})
	return strings.Join(texts, " "), err
}

func typedKeys(ctx context.Context, prefix, from string) (string, error) {
	typed := kv.WithCodec(client.Namespace(prefix), kv.JSON[any]())
	first, err := strconv.ParseUint(from, 10, 64)
	if err != nil {
		return "", err
	}
	var keys []string
	for item, err := range typed.Scan(ctx, kv.Span{}) {
		if err != nil {
			return "", err
		}
		keys = append(keys, item.Key)
	}
	for page, err := range typed.Pages(ctx, kv.Span{}) {
		if err != nil {
			return "", err
		}
		for _, item := range page.Items {
			keys = append(keys, item.Key)
		}
	}
	for change, err := range typed.Watch(ctx, kv.Span{}, kv.WatchOptions{From: first}) {
		if err != nil {
			return "", err
		}
		keys = append(keys, change.Key)
		break
	}
	for batch, err := range typed.WatchBatches(ctx, kv.Span{}, kv.WatchOptions{From: first}) {
		if err != nil {
			return "", err
		}
		for _, change := range batch.Changes {
			keys = append(keys, change.Key)
		}
		if batch.Kind == kv.KindChanges {
			break
		}
	}
	return strings.Join(keys, " "), nil
}

type guest struct {
	Visits int        `json:"visits"`
	Name   string     `json:"name,omitempty"`
	Tags   []guestTag `json:"tags,omitempty"`
}

type guestTag struct {
	ID int `json:"id"`
}

// visit counts a visit in a guest's record, and removes its name. It returns the fields if the update would drop any.
func visit(ctx context.Context, key, read, option string) (string, error) {
	codec := kv.JSON[guest]()
	if option == "own-codec" || option == "own-dropping-codec" {
		codec = kv.Codec[guest]{Encode: codec.Encode, Decode: codec.Decode}
	}
	if option == "drop-unknown" || option == "own-dropping-codec" {
		codec = codec.DropUnknown()
	}
	err := kv.WithCodec(scope(), codec).Update(ctx, func(tx *kv.Tx[guest]) (err error) {
		var record guest
		if read == "range" {
			items, _ := tx.Range(kv.Prefix(key))
			record, err = items[0].Value()
		} else {
			record, err = tx.Get(key)
		}
		if err != nil {
			return err
		}
		if option == "move" {
			return errors.Join(tx.Put(key+"-moved", record), tx.Delete(key))
		}
		record = guest{Visits: record.Visits + 1, Tags: record.Tags}
		switch option {
		case "append":
			record.Tags = append(record.Tags, guestTag{ID: 9})
		case "shift":
			record.Tags = record.Tags[1:]
		case "delete-put":
			return errors.Join(tx.Delete(key), tx.Put(key, record))
		case "consume":
			return errors.Join(tx.Delete(key), tx.Put(key+"-total", record))
		}
		return tx.Put(key, record)
	})
	if _, rest, ok := strings.Cut(fmt.Sprint(err), "drop the fields "); ok && errors.Is(err, kv.ErrUndecodable) {
		fields, _, _ := strings.Cut(rest, ";")
		return "drops " + fields, nil
	}
	return "-", err
}

func keyTexts(ctx context.Context, prefix string) (string, error) {
	var words []string
	distinct := map[string]bool{}
	for item, err := range client.Namespace(prefix).Scan(ctx, kv.Span{}) {
		if err != nil {
			return "", err
		}
		distinct[item.Key] = true
		if !utf8.ValidString(item.Key) {
			item.Key = "binary"
		}
		words = append(words, item.Key)
	}
	return fmt.Sprint(strings.Join(words, " "), " ", len(distinct)), nil
}

func getMany(ctx context.Context, keys []string) (string, error) {
	items, err := scope().GetMany(ctx, keys)
	texts := textsOf(items, func(item *kv.Item[[]byte]) string {
		if item == nil {
			return "-"
		}
		return valueOf(*item)
	})
	return strings.Join(texts, " "), err
}

// holdInScope acquires and releases a lock. In between, deleter ("nobody", "holder" or "other") deletes its entry.
func holdInScope(ctx context.Context, name, deleter string) error {
	other, err := kv.New(config)
	if err != nil {
		return err
	}
	defer other.Close()
	own, err := client.Lock(ctx, name, kv.LockOptions{TTL: 10 * time.Minute})
	if err != nil {
		return err
	}
	if by := map[string]*kv.Client{"holder": client, "other": other}[deleter]; by != nil {
		_, err = by.Delete(ctx, own.Place)
	}
	return errors.Join(err, own.Release(ctx))
}

// doRecipe runs the commands for namespaces, caches, registrations, leaders and updates.
func doRecipe(ctx context.Context, command, key string, w []string) (_ any, err error) {
	arguments := strings.Fields(key + " " + strings.Join(w, " "))
	switch command {
	case "namespace":
		prefixes = append(prefixes, key)
	case "get-many":
		return getMany(ctx, arguments)
	case "typed-keys":
		return typedKeys(ctx, key, w[0])
	case "numbers":
		return cachedNumbers(ctx, key)
	case "put-invalid-text":
		if _, err = kv.WithCodec(scope(), kv.Text()).Put(ctx, key, "\xff"); errors.Is(err, kv.ErrInvalid) {
			return "rejected", nil
		}
	case "get-text":
		item, err := kv.WithCodec(scope(), kv.Text()).Get(ctx, key)
		if err != nil {
			return nil, err
		}
		return item.Value()
	case "visit":
		return visit(ctx, key, w[0], w[1])
	case "wait-for-cluster":
		waitForCluster = true
	case "shared":
		isShared = true
	case "cache":
		cacheErrors.Store("")
		options := kv.CacheOptions{MaxBytes: number(w[0]), WaitForCluster: waitForCluster, OnError: noteCacheError}
		if cache, err = kv.WithCodec(client.Namespace(""), cacheCodec).Cache(ctx, kv.Prefix(key), options); err == nil {
			nextChanges, _ = iter.Pull2(cache.Changes(context.Background()))
			_, err, _ = nextChanges()
		}
	case "digits-only":
		cacheCodec.Decode = func(stored []byte) ([]byte, error) {
			_, err := strconv.Atoi(string(stored))
			return stored, err
		}
	case "cache-subscribe":
		nextChanges, _ = iter.Pull2(cache.Changes(context.Background()))
	case "cache-errors":
		return cacheErrors.Load(), nil
	case "cache-close":
		err = cache.Close()
	case "cached":
		return orDash(cache.Get(key))
	case "cache-entries":
		items, err := cache.Entries()
		return strings.Join(textsOf(items, itemText), " "), err
	case "cache-current":
		return cache.IsCurrent(), nil
	case "cache-state":
		isCurrent := cache.IsCurrent()
		value, err := orDash(cache.Get(key))
		return fmt.Sprint(isCurrent, " ", value), err
	case "cache-wait":
		err = cache.WaitFor(ctx, uint64(number(key)))
	case "cache-wait-briefly":
		brief, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		defer cancel()
		return cache.WaitFor(brief, uint64(number(key))) == nil, nil
	case "cache-follow":
		runs.Store(0)
		for _, err = range cache.Changes(ctx) {
			runs.Add(1)
		}
	case "cache-next":
		batch, err, _ := nextChanges()
		texts := textsOf(batch.Changes, func(change kv.ItemChange[[]byte]) string { return string(change.Kind) + "," + change.Key })
		slices.Sort(texts)
		return strings.Join(texts, " "), err
	case "register":
		options := kv.RegisterOptions{TTL: ms(w[1]), OnLoss: func(error) { losses.Add(1) }, Shared: isShared, WaitForCluster: waitForCluster}
		registration, err = client.Register(ctx, key, []byte(w[0]), options)
	case "set-registered":
		err = registration.SetValue(ctx, []byte(key))
	case "registered":
		return registration.IsRegistered(), nil
	case "losses":
		return losses.Load(), nil
	case "deregister":
		err = registration.Close()
	case "runs":
		return runs.Load(), nil
	case "paused":
		return isPaused.Load(), nil
	case "resume":
		if isPaused.Swap(false) {
			resumed <- struct{}{}
		}
	case "lead":
		runs.Store(0)
		err = client.Lead(ctx, key, kv.LeadOptions{TTL: ms(w[0])}, serve)
	case "section":
		runs.Store(0)
		err = client.WithLock(ctx, key, kv.LockOptions{TTL: ms(w[0])}, serve)
	case "lead-add":
		var sum int64
		err = client.Lead(ctx, key, kv.LeadOptions{}, func(ctx context.Context, _ *kv.Lock) (err error) {
			sum, err = client.Add(ctx, w[0], 1)
			return err
		})
		return sum, err
	case "steps":
		return runSteps(ctx, arguments)
	case "backlog":
		return backlog(ctx, key, number(w[0]), ms(w[1])), nil
	case "burst":
		return burst(ctx, strings.Fields(key+" "+strings.Join(w, " ")))
	case "crowd":
		failures := concurrently(number(w[0]), func() error {
			return client.WithLock(ctx, key, kv.LockOptions{TTL: ms(w[1])}, func(context.Context, *kv.Lock) error { return nil })
		})
		return len(failures), errors.Join(failures...)
	case "nested":
		err = nested(ctx, key)
	case "stuck":
		err = errors.Join(concurrently(number(w[0]), func() error { return hangInSecondRun(ctx, key) })...)
	case "contend":
		return race(number(w[0]), func() (int64, error) { return increment(ctx, key) }), nil
	default:
		return doSettings(ctx, command, key, w)
	}
	return "-", err
}

// shopSettings is the schema of ../scenarios/settings.ts.
type shopSettings struct {
	DB struct {
		Host     string
		Port     int
		Password string `default:""`
	}
	Debug bool     `default:"false"`
	ID    int64    `default:"0"`
	Ratio float64  `default:"0"`
	Tags  []string `default:"[]"`
}

func (s shopSettings) address() string { return fmt.Sprint(s.DB.Host, ":", s.DB.Port) }

var (
	settings       *kv.LiveSettings[shopSettings]
	nextSettings   func() (shopSettings, error, bool)
	followed       atomic.Value
	settingsErrors atomic.Int32
)

func doSettings(ctx context.Context, command, key string, w []string) (_ any, err error) {
	switch command {
	case "settings":
		options := kv.SettingsOptions{FallbackFile: strings.TrimPrefix(w[0], "-"), MaxBytes: number(w[1]), WaitForCluster: waitForCluster}
		options.OnError = func(err error) {
			log.Print(err)
			settingsErrors.Add(1)
		}
		var opened *kv.LiveSettings[shopSettings]
		if strings.Contains(key, ",") {
			opened, err = client.LayeredSettings[shopSettings](ctx, strings.Split(key, ","), options)
		} else {
			opened, err = client.Settings[shopSettings](ctx, strings.TrimPrefix(key, "-"), options)
		}
		if err != nil {
			return nil, err
		}
		settings = opened
		nextSettings, _ = iter.Pull2(settings.Values(context.Background()))
		followed.Store("")
	case "settings-value":
		return settings.Value().address(), nil
	case "setting":
		value := settings.Value()
		return map[string]any{
			"password": value.DB.Password,
			"debug":    value.Debug,
			"id":       value.ID,
			"ratio":    fmt.Sprintf("%.1f", value.Ratio),
			"tags":     strings.Join(value.Tags, ","),
		}[key], nil
	case "settings-current":
		return settings.IsCurrent(), nil
	case "settings-next":
		if value, err, ok := nextSettings(); ok {
			return value.address(), err
		}
	case "settings-follow":
		for value, err := range settings.Values(ctx) {
			if err != nil {
				return nil, err
			}
			followed.Store(strings.TrimSpace(fmt.Sprint(followed.Load(), " ", value.address())))
		}
	case "settings-followed":
		return followed.Load(), nil
	case "settings-invalid":
		return settingsErrors.Load(), nil
	case "settings-close":
		err = settings.Close()
	default:
		log.Fatal(command)
	}
	return "-", err
}

func answerTo(ctx context.Context, words []string) string {
	words = append(words, "", "", "", "")
	answer, err := do(ctx, words[0], words[1], words[2:])
	if err == nil {
		return fmt.Sprint(answer)
	}
	log.Print(err)
	code := kv.Code("WITHOUT_CODE")
	switch {
	case errors.Is(err, kv.ErrClosed):
		code = kv.ErrClosed
	case errors.Is(err, context.Canceled):
		code = "ABORTED"
	default:
		errors.As(err, &code)
	}
	return "error " + string(code)
}

func main() {
	args := os.Args[1:]
	var err error
	config = kv.Config{Servers: strings.Split(args[0], ","), Timeout: ms(args[1]), TryTimeout: ms(args[2]), Certs: args[3]}
	if client, err = kv.New(config); err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(answerTo(context.Background(), strings.Split(lines.Text(), " ")))
	}
}
