package main

import (
	"path"
	"slices"
	"time"

	"github.com/go-zookeeper/zk"
)

const (
	zooKeeperConnections = 8
	sessionTimeout       = 30 * time.Second
	createsPerMulti      = 100
	anyVersion           = -1
)

type zooKeeper struct {
	connections []*zk.Conn
	paths       []string
}

// openZooKeeper connects and creates an empty node for each key, because ZooKeeper can only set a node that exists.
func openZooKeeper(leader string, w *work) *zooKeeper {
	z := &zooKeeper{}
	for range zooKeeperConnections {
		connection, _, err := zk.Connect([]string{leader}, sessionTimeout, zk.WithLogInfo(false))
		check(err)
		must(connection.Sync("/")) // Waits for the session.
		z.connections = append(z.connections, connection)
	}
	for number := range w.Keys {
		z.paths = append(z.paths, "/"+w.key(number))
	}
	acl := zk.WorldACL(zk.PermAll)
	must(z.connections[0].Create(path.Dir(z.paths[0]), nil, 0, acl))
	for paths := range slices.Chunk(z.paths, createsPerMulti) {
		var creates []any
		for _, node := range paths {
			creates = append(creates, &zk.CreateRequest{Path: node, Acl: acl})
		}
		must(z.connections[0].Multi(creates...))
	}
	return z
}

func (z *zooKeeper) put(client int, key string, value []byte) {
	must(z.connections[client%len(z.connections)].Set("/"+key, value, anyVersion))
}

func (z *zooKeeper) get(key string) []byte {
	value, _, err := z.connections[0].Get("/" + key)
	check(err)
	return value
}

// appliedPuts adds up the versions of the nodes. It reads concurrently, because there is no call for many nodes.
func (z *zooKeeper) appliedPuts() int64 {
	versions := make(chan int32)
	for _, node := range z.paths {
		go func() {
			_, stat, err := z.connections[0].Exists(node)
			check(err)
			versions <- stat.Version
		}()
	}
	sum := int64(0)
	for range z.paths {
		sum += int64(<-versions)
	}
	return sum
}
