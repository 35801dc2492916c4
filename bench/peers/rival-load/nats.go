package main

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	bucketName = "bench"
	streamName = "KV_" + bucketName
	putTimeout = time.Minute
	// A new cluster ignores requests until it has a leader, so the harness retries after this time.
	createTimeout = 3 * time.Second
)

type natsStore struct {
	bucket         jetstream.KeyValue
	stream         jetstream.Stream
	sequenceAtOpen uint64
}

func connectJetStream(server string, timeout time.Duration) jetstream.JetStream {
	connection := must(nats.Connect(server, nats.NoReconnect()))
	return must(jetstream.New(connection, jetstream.WithDefaultTimeout(timeout)))
}

// createBucket returns the name of the server that leads the bucket's stream, once both other replicas follow it.
func createBucket(server string) string {
	ctx := context.Background()
	js := connectJetStream(server, createTimeout)
	config := jetstream.KeyValueConfig{Bucket: bucketName, Replicas: 3, Storage: jetstream.FileStorage, History: 1}
	must(js.CreateKeyValue(ctx, config))
	cluster := must(js.Stream(ctx, streamName)).CachedInfo().Cluster
	if len(cluster.Replicas) != 2 || !cluster.Replicas[0].Current || !cluster.Replicas[1].Current {
		check(errors.New("the bucket does not have three current replicas yet"))
	}
	return cluster.Leader
}

func openNats(leader string) *natsStore {
	ctx := context.Background()
	js := connectJetStream(leader, putTimeout)
	stream := must(js.Stream(ctx, streamName))
	return &natsStore{must(js.KeyValue(ctx, bucketName)), stream, stream.CachedInfo().State.LastSeq}
}

func (n *natsStore) put(_ int, key string, value []byte) {
	must(n.bucket.Put(context.Background(), key, value))
}

func (n *natsStore) get(key string) []byte {
	return must(n.bucket.Get(context.Background(), key)).Value()
}

func (n *natsStore) appliedPuts() int64 {
	return int64(must(n.stream.Info(context.Background())).State.LastSeq - n.sequenceAtOpen)
}
