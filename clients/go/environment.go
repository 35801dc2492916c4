package kv

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode"

	"sundial.example/kv/oncrpc"
)

// defaultServers are the addresses on which `npm start` listens.
const defaultServers = "localhost:9001,localhost:9002,localhost:9003"

// readEnvironment sets the servers and certificates of a client that was given no servers (rule 1.6).
func (c *Config) readEnvironment() error {
	list := os.Getenv("SUNDIAL_SERVERS")
	if strings.HasPrefix(list, "unix:") {
		// A relay has its own certificate, and the name of its socket may contain a comma.
		c.Servers = []string{list}
		return nil
	}
	if context := os.Getenv("SUNDIAL_CONTEXT"); list == "" && context != "" {
		return fmt.Errorf("%w: SUNDIAL_CONTEXT=%s applies only to kv_client; set SUNDIAL_SERVERS or Config.Servers", ErrInvalid, context)
	}
	for part := range strings.SplitSeq(cmp.Or(list, defaultServers), ",") {
		if address := strings.TrimSpace(part); address != "" {
			c.Servers = append(c.Servers, address)
		}
	}
	if len(c.Servers) == 0 || slices.ContainsFunc(c.Servers, isNotHostAndPort) {
		return fmt.Errorf("%w: SUNDIAL_SERVERS must be a list such as db1:9001,db2:9001; got %q", ErrInvalid, list)
	}
	c.Certs = cmp.Or(c.Certs, os.Getenv("SUNDIAL_CERTS"))
	return nil
}

func isNotHostAndPort(address string) bool {
	_, port, _ := oncrpc.SplitAddress(address)
	return port == "" || port == "0" || strings.ContainsFunc(address, unicode.IsSpace)
}
