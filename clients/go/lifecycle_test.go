package kv

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestAWriteThatSucceedsAfterItsCallerHasLeftIsUndone(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	responses, undone := make(chan string), make(chan string)
	send := func(ctx context.Context) (string, error) { return <-responses, ctx.Err() }
	_, err := finishInBackground(ctx, time.Hour, send, func(entry string) { undone <- entry })
	responses <- "entry"
	if entry := <-undone; entry != "entry" || !errors.Is(err, ErrUncertain) {
		t.Fatal(entry, err)
	}
}

func TestOverlappingShutdownsBothReportTheResultOfARelease(t *testing.T) {
	client, err := New(Config{Servers: []string{"unix:" + t.TempDir() + "/unused"}})
	if err != nil {
		t.Fatal(err)
	}
	// The second call starts during the release, and its deadline interrupts that release.
	second := make(chan error, 1)
	release := func(context.Context) error {
		limited, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		go func() {
			defer cancel()
			second <- client.Shutdown(limited)
		}()
		<-client.open.Done()
		return ErrClosed
	}
	client.releaseOnShutdown(client.keep(context.Background(), "a lease", now(), time.Hour, nil, release))
	first := client.Shutdown(context.Background())
	if err := <-second; !errors.Is(first, ErrClosed) || !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(first, err)
	}
}

func TestShutdownRepeatsAFailedReleaseAndReportsItsResult(t *testing.T) {
	for _, repeated := range []error{nil, ErrUnavailable} {
		client, err := New(Config{Servers: []string{"unix:" + t.TempDir() + "/unused"}})
		if err != nil {
			t.Fatal(err)
		}
		results := make(chan error, 2)
		results <- ErrUnavailable
		results <- repeated
		release := func(context.Context) error { return <-results }
		held := client.keep(context.Background(), "a lock", now(), time.Hour, nil, release)
		client.releaseOnShutdown(held)
		if err := held.Release(context.Background()); !errors.Is(err, ErrUnavailable) {
			t.Fatal(err)
		}
		if err := client.Shutdown(context.Background()); !errors.Is(err, repeated) || len(results) != 0 {
			t.Fatal(err, len(results))
		}
	}
}
