//go:build !linux

package kv

import "time"

var started = time.Now()

func now() time.Duration { return time.Since(started) }
