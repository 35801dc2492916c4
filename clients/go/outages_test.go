package kv

import (
	"context"
	"errors"
	"log"
	"slices"
	"strings"
	"testing"

	wire "sundial.example/kv/gen/kv"
)

// cutOffClient returns a client that has once reached its server, which no longer exists.
func cutOffClient(t *testing.T) *Client {
	client, err := New(Config{Servers: []string{"unix:" + t.TempDir() + "/gone"}, Timeout: maxTimeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	client.hasReachedServer.Store(true)
	return client
}

type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestAWatchLogsOneWarningPerOutageBeforeItsCallTimesOut(t *testing.T) {
	lines := make(logLines, 100)
	defer log.SetOutput(log.Writer())
	log.SetOutput(lines)
	client := cutOffClient(t)
	client.outages.warnIfProlonged()(ErrUnavailable)
	if len(lines) != 0 {
		t.Fatal("a single failure was logged")
	}
	client.outages.warningDelay = 0
	for range 2 {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		failures := 0
		w := watch{client: client, onFailure: func() {
			if failures++; failures == 3 {
				cancel()
			}
		}}
		if _, err := w.ask(ctx, 0); len(lines) != 1 {
			t.Fatal(len(lines), err)
		}
		<-lines
		client.outages.end()
	}
}

func TestTheWarningForADeniedJobNamesThePermission(t *testing.T) {
	lines := make(logLines, 100)
	defer log.SetOutput(log.Writer())
	log.SetOutput(lines)
	client := cutOffClient(t)
	client.outages.warningDelay = 0
	defer client.outages.beginRejection()()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	w := watch{client: client, onFailure: cancel}
	if _, err := w.ask(ctx, 0); len(lines) != 0 {
		t.Fatal("a single attempt was logged:", <-lines, err)
	}
	client.outages.warnIfProlonged()(ErrDenied)
	if line := <-lines; !strings.Contains(line, "lacks a permission") {
		t.Fatal(line)
	}
}

func TestDiscoveryDropsFormerMembersAndKeepsTheConfiguredServers(t *testing.T) {
	client := cutOffClient(t)
	configured := client.config.Servers[0]
	client.setMembers([]wire.KvSeat{{Address: configured}, {Address: configured + "1"}, {Address: configured + "2"}})
	before := client.servers()
	client.preferred.Store(before[1])
	client.setMembers([]wire.KvSeat{{Address: configured + "2"}})
	if !slices.Equal(client.servers(), []*server{before[0], before[2]}) {
		t.Fatal(client.servers())
	}
	if before[1].listed.Err() == nil || client.preferred.Load() == before[1] {
		t.Fatal("the former member is still in use")
	}
}

func TestACompactionDoesNotSettleAnUncertainWrite(t *testing.T) {
	d := delivery{isUncertain: true}
	if err := d.errorOf(answer{status: wire.KV_COMPACTED}); !errors.Is(err, ErrUncertain) || !errors.Is(err, ErrCompacted) {
		t.Fatal(err)
	}
}
