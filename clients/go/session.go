package kv

import (
	"context"
	"crypto/rand"
	"time"

	wire "sundial.example/kv/gen/kv"
)

const sessionLife = wire.KV_SESSION_MIN_MS * time.Millisecond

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
		res, err = call(ctx, c, proc, *args, options)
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
