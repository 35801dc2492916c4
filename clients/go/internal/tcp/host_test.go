package tcp

import (
	"context"
	"net"
	"slices"
	"testing"
)

func TestAHostRemembersItsAddressesAndTriesFailedOnesLast(t *testing.T) {
	outcomes := make(chan error, 1)
	system := lookupHost
	defer func() { lookupHost = system }()
	lookupHost = func(context.Context, string) ([]string, error) {
		return []string{"127.0.0.1", "127.0.0.2"}, <-outcomes
	}
	var host Host
	expect := func(want ...string) {
		t.Helper()
		if got, err := host.Resolve(context.Background(), "db.test"); !slices.Equal(got, want) {
			t.Fatal(got, err)
		}
	}
	outcomes <- nil
	expect("127.0.0.1", "127.0.0.2")

	// The second lookup hangs.
	host.Avoid(&net.TCPAddr{IP: net.ParseIP("127.0.0.1")})
	expect("127.0.0.2", "127.0.0.1")
	host.Avoid(&net.TCPAddr{IP: net.ParseIP("127.0.0.2")})
	expect("127.0.0.1", "127.0.0.2")

	query := host.startLookup(context.Background(), "db.test")
	outcomes <- &net.DNSError{IsTimeout: true}
	<-query.done
	if !host.HasSeveralServers() {
		t.Fatal("a failed lookup discarded the addresses")
	}
}
