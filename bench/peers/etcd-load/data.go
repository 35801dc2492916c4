package main

import "math/rand"

// keyPrefix is the KEY_PREFIX of bench/harness/kv-cluster.ts.
const keyPrefix = "bench/"

// newValue is the same for all keys of a run; what etcd does with a value does not depend on what is in it.
func newValue(size int) string {
	value := make([]byte, size)
	rand.Read(value)
	return string(value)
}
