package tcp

import (
	"context"
	"errors"
	"net"
	"testing"
)

func TestAnUnreachableAddressDoesNotBlockTheOthers(t *testing.T) {
	refused := errors.New("refused")
	healthy, _ := net.Pipe()
	canceled := make(chan struct{})
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		switch address {
		case "silent:1":
			<-ctx.Done()
			close(canceled)
			return nil, ctx.Err()
		case "healthy:1":
			return healthy, nil
		}
		return nil, refused
	}
	if conn, err := race(context.Background(), dial, []string{"silent", "down", "healthy"}, "1"); conn != healthy {
		t.Fatal(err)
	}
	<-canceled
	if _, err := race(context.Background(), dial, []string{"down", "down"}, "1"); err != refused {
		t.Fatal(err)
	}
}
