package kv

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	wire "sundial.example/kv/gen/kv"
	"sundial.example/kv/oncrpc"
)

const (
	sessionLife = wire.KV_SESSION_MIN_MS * time.Millisecond
	pause       = 200 * time.Millisecond
)

var (
	askElsewhere = []wire.KvStatus{wire.KV_UNAVAILABLE, wire.KV_BUSY, wire.KV_UNCERTAIN}
	// These do not say what became of an earlier try.
	unsettled = []wire.KvStatus{wire.KV_TOO_LARGE, wire.KV_NO_SPACE, wire.KV_SESSION_EXPIRED, wire.KV_SEQUENCE_OLD}
	denials   = []error{oncrpc.ErrAuthTooWeak, oncrpc.ErrAuthBadCred}
	// Every try would fail in the same way.
	lasting = append([]error{
		ErrOtherCluster, oncrpc.ErrTLSFailed, oncrpc.ErrBadReply, oncrpc.ErrTooLarge, oncrpc.ErrProgUnavail,
		oncrpc.ErrProgMismatch, oncrpc.ErrProcUnavail, oncrpc.ErrGarbageArgs, oncrpc.ErrRPCMismatch, oncrpc.ErrAuthFailed,
	}, denials...)
	errLasting = fmt.Errorf("%w: no server is available", ErrUnavailable)
)

type method[Args, Res any] func(wire.KvV1Client, context.Context, Args) (Res, error)

type limits struct {
	// A try without an answer may have changed the store.
	isWrite bool
	// How long the arguments ask a server to wait; it is added to the time-outs.
	wait time.Duration
	// Instead of Config.TryTimeout, if it is shorter.
	try time.Duration
}

// delivery is one call on its way to an answer.
type delivery struct {
	limits
	client   *Client
	deadline time.Time
	// Of a write, by the time of day, which also passes while this machine sleeps.
	began       time.Time
	isUncertain bool
	// How long a server waited for a majority before it said that there is none.
	noMajority time.Duration
	// The last one of each server.
	failures []error
}

// call asks one server after the other, in rounds, until one says what became of the call.
// Any status but KV_OK is an error, which comes with the result.
func call[Args, Res any](ctx context.Context, c *Client, m method[Args, Res], args Args, set limits) (Res, error) {
	conns := c.main
	if set.wait > 0 {
		var giveBack func()
		conns, giveBack = c.longPollConns()
		defer giveBack()
	}
	now := time.Now()
	d := delivery{limits: set, client: c, deadline: now.Add(c.config.Timeout + set.wait), began: now.Round(0)}
	count, first := len(conns.servers), int(conns.preferred.Load())
	d.try = min(cmp.Or(set.try, c.config.TryTimeout), c.config.TryTimeout)
	if own, ok := ctx.Deadline(); ok && own.Before(d.deadline) {
		d.deadline = own
	}
	if count > 1 && set.wait == 0 {
		// The first try leaves time for another at the next server, however short the time for all is.
		d.try = min(d.try, d.deadline.Sub(now)/10*7)
	}
	var none Res
	for tries := 1; ctx.Err() == nil && c.open.Err() == nil; tries++ {
		at := (first + tries - 1) % count
		res, a, err := try(ctx, &d, conns.servers[at], m, args)
		if err == nil {
			if conns.preferred.Load() != int32(at) {
				conns.preferred.Store(int32(at))
			}
			return res, a.err()
		}
		if errors.Is(err, ErrInvalid) {
			return none, err
		}
		// This call may end before it has got past the servers that hang; the next one goes on from here.
		if ctx.Err() == nil && (tries == 1 || time.Now().Before(d.deadline)) {
			conns.preferred.CompareAndSwap(int32(at), int32((at+1)%count))
		}
		if !d.goesOn(ctx, fmt.Errorf("%s: %w", conns.servers[at].address, err), tries, count) {
			break
		}
	}
	return none, d.noAnswer(ctx)
}

// try fails unless the server gives an answer that settles the call.
func try[Args, Res any](
	ctx context.Context, d *delivery, s *server, m method[Args, Res], args Args,
) (res Res, a answer, err error) {
	began := time.Now()
	limited, cancel := context.WithTimeout(ctx, min(d.try+d.wait, d.deadline.Sub(began)))
	defer cancel()
	conn, err := d.client.connect(limited, s)
	if err != nil {
		return res, a, err
	}
	answers := s.answers.Load()
	if res, err = m(wire.KvV1Client{RPC: conn}, limited, args); err != nil {
		var failure *oncrpc.Error
		if !errors.As(err, &failure) {
			return res, a, fmt.Errorf("%w: %w", ErrInvalid, err)
		}
		d.isUncertain = d.isUncertain || d.isWrite && failure.MayHaveRun
		// The connection may lead nowhere, which TCP would take a quarter of an hour to notice. One caller
		// who is in a hurry does not end the calls of the others, though.
		isSilent := limited.Err() != nil && s.answers.Load() == answers
		if isSilent && s.silence.Add(int64(max(time.Since(began)-d.wait, 0))) >= int64(time.Second) {
			s.silence.Store(0)
			conn.Close()
		}
		return res, a, err
	}
	s.answers.Add(1)
	s.silence.Store(0)
	a = answerOf(&res)
	if err = d.client.requireCluster(a.cluster); err != nil {
		return res, a, err
	}
	if a.status == wire.KV_UNAVAILABLE {
		d.noMajority = max(d.noMajority, time.Since(began))
	}
	d.isUncertain = d.isUncertain || d.isWrite && a.status == wire.KV_UNCERTAIN
	if slices.Contains(askElsewhere, a.status) || d.isUncertain && slices.Contains(unsettled, a.status) {
		return res, a, fmt.Errorf("%w: %s", ErrUnavailable, a.message)
	}
	return res, a, nil
}

// goesOn notes a failure, and pauses after each round.
func (d *delivery) goesOn(ctx context.Context, failure error, tries, count int) bool {
	if tries <= count {
		d.failures = append(d.failures, failure)
	} else if time.Now().Before(d.deadline) {
		// A try that was cut short says less than the one before it.
		d.failures[(tries-1)%count] = failure
	}
	if tries >= count && (d.failedBy(lasting...) == count || d.failedBy(denials...) > 0) {
		return false
	}
	var needed time.Duration
	if tries%count == 0 {
		d.try = min(2*d.try, d.client.config.Timeout)
		half := 25 * time.Millisecond << min(tries/count-1, 3)
		sleep(ctx, min(half+rand.N(half), time.Until(d.deadline)))
		// Without the time to hear "no majority" again, a write that was not applied would become uncertain.
		if d.isWrite && !d.isUncertain {
			needed = d.noMajority
		}
	}
	return time.Until(d.deadline) > needed && !(d.isUncertain && time.Since(d.began) >= sessionLife)
}

// failedBy counts the servers that have failed for one of these causes.
func (d *delivery) failedBy(causes ...error) (count int) {
	for _, failure := range d.failures {
		if slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(failure, cause) }) {
			count++
		}
	}
	return count
}

func (d *delivery) noAnswer(ctx context.Context) error {
	ended := cmp.Or(ctx.Err(), context.Cause(d.client.open))
	// The timer of the context may be a moment behind.
	if own, ok := ctx.Deadline(); ok && ended == nil && time.Until(own) <= 0 {
		ended = context.DeadlineExceeded
	}
	var err error
	switch {
	case d.isUncertain:
		err = fmt.Errorf("%w: the write may or may not have been applied", ErrUncertain)
	case len(d.failures) == 0 || ended != nil && (ended != context.DeadlineExceeded || d.wait > 0):
		return ended
	case d.failedBy(oncrpc.ErrAuthBadCred) > 0:
		err = fmt.Errorf("%w: the certificate was revoked", ErrDenied)
	case d.failedBy(oncrpc.ErrAuthTooWeak) > 0:
		err = fmt.Errorf("%w: permission denied, or the servers require a client certificate", ErrDenied)
	case d.failedBy(oncrpc.ErrTooLarge) > 0:
		err = ErrTooLarge
	case d.failedBy(ErrOtherCluster) > 0 && d.failedBy(ErrUnavailable) == 0:
		err = ErrOtherCluster
	case d.failedBy(lasting...) == len(d.failures):
		err = errLasting
	default:
		err = fmt.Errorf("%w: timed out waiting for a response", ErrUnavailable)
	}
	if ended != nil {
		err = fmt.Errorf("%w: %w", err, ended)
	}
	return fmt.Errorf("%w (%s)", err, strings.ReplaceAll(errors.Join(d.failures...).Error(), "\n", "; "))
}

// session carries one write at a time, see idl/kv.x.
type session struct {
	id       wire.KvSession
	sequence uint64
	used     time.Time
}

// write calls within a session, whose id and sequence it fills in.
func write[Args, Res any](
	ctx context.Context, c *Client, m method[Args, Res], args *Args, id *wire.KvSession, sequence *uint64,
) (res Res, err error) {
	for {
		var s session
		c.mu.Lock()
		if last := len(c.sessions) - 1; last >= 0 && time.Since(c.sessions[last].used) < sessionLife {
			s, c.sessions = c.sessions[last], c.sessions[:last]
		} else {
			c.sessions = nil
		}
		c.mu.Unlock()
		if s.sequence == 0 {
			if _, err = crand.Read(s.id[:]); err != nil {
				return res, err
			}
		}
		s.sequence, s.used = s.sequence+1, time.Now().Round(0)
		*id, *sequence = s.id, s.sequence
		res, err = call(ctx, c, m, *args, limits{isWrite: true})
		a := answerOf(&res)
		isLost := a.status == wire.KV_SESSION_EXPIRED || a.status == wire.KV_SEQUENCE_OLD
		// A first write that got no answer may still open its session at any time.
		if !isLost && (s.sequence > 1 || a.cluster != 0) {
			c.mu.Lock()
			c.sessions = append(c.sessions, s)
			c.mu.Unlock()
		}
		if !isLost || s.sequence == 1 {
			return res, err
		}
	}
}

// outlast calls through an outage; but not before the first answer, since the addresses may be wrong.
func outlast[T any](ctx context.Context, c *Client, ask func() (T, error)) (T, error) {
	for {
		result, err := ask()
		isOutage := errors.Is(err, ErrUnavailable) || errors.Is(err, ErrUncertain)
		if !isOutage || errors.Is(err, errLasting) || c.cluster.Load() == 0 {
			return result, err
		}
		if sleep(ctx, pause); ctx.Err() != nil {
			if !errors.Is(err, ctx.Err()) {
				err = fmt.Errorf("%w: %w", ctx.Err(), err)
			}
			return result, err
		}
	}
}

func sleep(ctx context.Context, duration time.Duration) {
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
}
