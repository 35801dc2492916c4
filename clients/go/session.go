package kv

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	wire "sundial.example/kv/gen/kv"
)

const sessionLife = wire.KV_SESSION_MIN_MS * time.Millisecond

// A write with one of these results is recorded in its session. Other refusals can come before the log.
var recorded = []wire.KvStatus{wire.KV_OK, wire.KV_CONFLICT, wire.KV_NOT_FOUND}

// session carries one write at a time, see idl/kv.x.
type session struct {
	id       wire.KvSession
	sequence uint64
	used     time.Time
}

// write calls within a session, whose id and sequence it fills in.
func write[Args, Res any](
	ctx context.Context, c *Client, proc procedure[Args, Res], args *Args, id *wire.KvSession, sequence *uint64,
	options callOptions,
) (res Res, err error) {
	// A write that waits for admission does not need a session yet.
	ctx, end, err := c.beginCall(ctx, proc.name)
	if err != nil {
		return res, err
	}
	defer end()
	options.isWrite = true
	for {
		var s session
		res, err = *new(Res), nil
		c.mu.Lock()
		if last := len(c.sessions) - 1; last >= 0 && time.Since(c.sessions[last].used) < sessionLife {
			s, c.sessions = c.sessions[last], c.sessions[:last]
		} else {
			c.sessions = nil
		}
		c.mu.Unlock()
		if s.sequence == 0 {
			if _, err = rand.Read(s.id[:]); err != nil {
				return res, err
			}
		}
		s.sequence, s.used = s.sequence+1, time.Now().Round(0)
		*id, *sequence = s.id, s.sequence
		if c.abandoned.count.Load() > 0 {
			err = c.barAbandoned(ctx, writtenKeys(args, options), s.id)
		}
		if err == nil {
			res, err = call(ctx, c, proc, *args, options)
		}
		a := answerOf(&res)
		if a.cluster == 0 && errors.Is(err, ErrUncertain) {
			c.abandoned.add(s, writtenKeys(args, options))
		} else if c.abandoned.count.Load() > 0 && a.cluster != 0 && slices.Contains(recorded, a.status) {
			c.abandoned.noteBarred(s)
		}
		isLost := a.status == wire.KV_SESSION_EXPIRED || a.status == wire.KV_SEQUENCE_OLD
		// A first write that got no answer may still open its session at any time.
		if !isLost && (s.sequence > 1 || a.cluster != 0) {
			c.giveBackSession(s)
		}
		if !isLost || s.sequence == 1 {
			return res, err
		}
	}
}

func (c *Client) giveBackSession(s session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sessions = append(c.sessions, s)
}
