package kv

import (
	"slices"
	"time"

	wire "sundial.example/kv/gen/kv"
)

const discoveryInterval = 2 * time.Second

// discoverMembers implements Config.DiscoverMembers (rule 1.5). It returns when the client is closed.
func (c *Client) discoverMembers() {
	// A serializable read could return an outdated list, which would drop the new members.
	args := wire.KvMembersArgs{Consistency: wire.KV_LINEARIZABLE}
	ctx := withoutAdmission(inBackground(c.open))
	for {
		select {
		case <-c.discovery:
		case <-time.After(discoveryInterval):
		case <-c.open.Done():
			return
		}
		if c.cluster.Load() == 0 {
			continue
		}
		// A failure is ignored, because the application's own calls report why no server works.
		if res, err := call(ctx, c, procMembers, args, callOptions{}); err == nil {
			// A gateway lists the members of etcd, which do not speak this protocol.
			if res.Header.Server == 0 {
				return
			}
			c.setMembers(res.Result.Ok.Members)
		}
		sleep(c.open, pause)
	}
}

// setMembers replaces the discovered servers. A server that stays keeps its connections.
func (c *Client) setMembers(members []wire.KvSeat) {
	previous := c.servers()
	servers := slices.Clone(previous[:len(c.config.Servers)])
	for _, member := range members {
		isMember := func(s *server) bool { return s.Address == member.Address }
		if slices.ContainsFunc(servers, isMember) {
			continue
		}
		if index := slices.IndexFunc(previous, isMember); index >= 0 {
			servers = append(servers, previous[index])
		} else {
			added := c.newServer(member.Address)
			added.ResolveAhead(added.listed)
			servers = append(servers, added)
		}
	}
	c.serverList.Store(&servers)
	for _, server := range previous {
		if !slices.Contains(servers, server) {
			c.leave(server)
			server.drop()
		}
	}
}
