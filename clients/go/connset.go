package kv

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	wire "sundial.example/kv/gen/kv"
	"sundial.example/kv/oncrpc"
)

// A server takes 1024 calls at a time over one connection, and goes on waiting for a call that was given up.
const waitersMax = 500

// connSet holds at most one connection to each server.
type connSet struct {
	servers   []*server
	preferred atomic.Int32
	waiters   int // guarded by Client.mu
}

type server struct {
	address string
	conn    atomic.Pointer[oncrpc.Conn]
	dialing chan struct{}
	answers atomic.Uint64
	// How long calls have waited in vain since the last answer.
	silence atomic.Int64
}

func newConnSet(addresses []string) *connSet {
	set := &connSet{}
	for _, address := range addresses {
		set.servers = append(set.servers, &server{address: address, dialing: make(chan struct{}, 1)})
	}
	return set
}

func (set *connSet) close() {
	for _, s := range set.servers {
		if conn := s.conn.Load(); conn != nil {
			conn.Close()
		}
	}
}

// longPollConns returns separate connections for a long poll, so that it does not delay other calls.
func (c *Client) longPollConns() (_ *connSet, giveBack func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := slices.IndexFunc(c.longPolls, func(set *connSet) bool { return set.waiters < waitersMax })
	if at < 0 {
		at, c.longPolls = len(c.longPolls), append(c.longPolls, newConnSet(c.config.Servers))
		c.longPolls[at].preferred.Store(c.main.preferred.Load())
	}
	set := c.longPolls[at]
	set.waiters++
	return set, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		set.waiters--
	}
}

// connect returns a connection over which the right cluster has answered: no write goes to another one.
func (c *Client) connect(ctx context.Context, s *server) (*oncrpc.Conn, error) {
	if conn := s.conn.Load(); conn != nil && conn.IsOpen() {
		return conn, nil
	}
	select {
	case s.dialing <- struct{}{}:
		defer func() { <-s.dialing }()
	case <-ctx.Done():
		return nil, &oncrpc.Error{Code: oncrpc.ErrCanceled, Err: ctx.Err()}
	}
	if conn := s.conn.Load(); conn != nil && conn.IsOpen() {
		return conn, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.open, cancel)()
	config, err := tlsConfig(c.config.Certs)
	if err != nil {
		return nil, &oncrpc.Error{Code: oncrpc.ErrTLSFailed, Err: err}
	}
	conn, err := oncrpc.Dial(ctx, s.address, wire.KV_PROGRAM, wire.KV_V1, oncrpc.Options{TLS: config})
	if err != nil {
		return nil, err
	}
	res, err := wire.KvV1Client{RPC: conn}.Status(ctx)
	if err == nil && res.Header.Cluster == 0 {
		err = fmt.Errorf("%w: the server has not joined a cluster yet", ErrUnavailable)
	} else if err == nil {
		err = c.requireCluster(res.Header.Cluster)
	}
	if err == nil {
		s.conn.Store(conn)
		err = context.Cause(c.open)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

func (c *Client) requireCluster(cluster uint64) error {
	if cluster == 0 || c.cluster.CompareAndSwap(0, cluster) || c.cluster.Load() == cluster {
		return nil
	}
	return fmt.Errorf("%w: the server's cluster id has changed; create a new client to use that cluster", ErrOtherCluster)
}

// tlsConfig reads the files that kv_client cert client makes, or those of a Kubernetes secret.
func tlsConfig(directory string) (*tls.Config, error) {
	if directory == "" {
		return nil, nil
	}
	own, secret := filepath.Join(directory, "client"), filepath.Join(directory, "tls")
	if _, err := os.Stat(own + ".crt"); errors.Is(err, os.ErrNotExist) {
		if _, err := os.Stat(secret + ".crt"); err == nil {
			own = secret
		}
	}
	certificate, err := tls.LoadX509KeyPair(own+".crt", own+".key")
	if err != nil {
		return nil, fmt.Errorf("the certificate in %s: %w", directory, err)
	}
	authorities, err := os.ReadFile(filepath.Join(directory, "ca.crt"))
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{certificate}}
	if !config.RootCAs.AppendCertsFromPEM(authorities) {
		return nil, fmt.Errorf("ca.crt in %s has no certificate", directory)
	}
	return config, nil
}
