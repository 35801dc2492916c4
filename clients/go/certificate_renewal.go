package kv

import (
	"time"

	"sundial.example/kv/internal/liveness"
)

const (
	certificateCheckInterval = 5 * time.Second
	// The interval doubles up to this limit while connecting with a new certificate fails.
	maxCertificateCheckInterval = time.Minute
)

// followCertificate moves a server's connections to each renewed certificate (rule 9.5), until the client drops that
// server or is closed.
func (c *Client) followCertificate(s *server) {
	for interval := certificateCheckInterval; ; {
		if sleep(s.listed, interval); s.listed.Err() != nil {
			return
		}
		if c.replaceOutdatedConns(s) == nil {
			interval = certificateCheckInterval
		} else {
			interval = min(2*interval, maxCertificateCheckInterval)
		}
	}
}

// hasCurrentCertificate is false if the client does not know the certificate, as behind a relay.
func (c *Client) hasCurrentCertificate(conn *liveness.Conn) bool {
	return c.certs != nil && conn.CertificateChain() == c.certs.Load().Chain
}

func (c *Client) replaceOutdatedConns(s *server) error {
	chain := c.certs.Load().Chain
	for _, l := range s.links() {
		if old := l.openConn(); old != nil && old.CertificateChain() != chain {
			connector := c.newConnector(s)
			renewed, err := c.dial(s, connector)
			connector.Close()
			if err != nil {
				return err
			}
			l.replace(old, renewed)
		}
	}
	return nil
}

// replace sends new calls to the renewed connection, and lets the calls on the old connection finish.
func (l *link) replace(old, renewed *liveness.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// If the old connection has closed meanwhile, a call may already be reconnecting.
	if l.openConn() != old {
		renewed.Close()
		return
	}
	l.dialing = &dialing{done: l.dialing.done, conn: renewed}
	l.conn.Store(renewed)
	old.Retire()
}
