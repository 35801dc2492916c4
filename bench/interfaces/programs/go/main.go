// Command interfaces drives Sundial or etcd through its Go client or over HTTP.
//
//	interfaces run STORE ADDRESS JSON          does a ClientJob of harness/interfaces-plan.ts
//	interfaces fill STORE ADDRESS JSON PREFIX  writes the keys of the job in transactions, each after PREFIX
//	interfaces versions STORE ADDRESS JSON     checks all values, and prints the sum of the keys' versions
//
// STORE is sundial or etcd. The command run also accepts sundial-http and etcd-http.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
)

// store has the calls that all four interfaces offer. Any failure ends the program.
// A caller is the number of a goroutine, which has one call at a time.
type store interface {
	get(caller int, key string) []byte
	put(caller int, key string, value []byte)
	// scan returns the number of keys with the prefix, and the value at the position sample among them.
	scan(caller int, prefix string, sample int) (count int, value []byte)
	// txn writes all pairs. It fails unless the first key already has its value.
	txn(caller int, pairs []pair)
	lock(caller int) (release func())
	// watch returns when the watch of dataPrefix is established.
	watch(onPut func(key, value []byte))
}

// clientStore has the further calls of the two Go clients.
type clientStore interface {
	store
	putAll(pairs []pair)
	// visit reads all keys with dataPrefix.
	visit(onKey func(key, value []byte, version int))
	// followSettings reports the current settings, and then those after each change.
	followSettings(onChange func(settings))
}

// documentStore has the further calls of HTTP.
type documentStore interface {
	// documentValue reads all keys with dataPrefix, and returns the value of one of them.
	documentValue(caller, number int) []byte
	// replace gives replacedKeys keys under the prefix this value.
	replace(caller int, prefix string, value []byte)
}

// stores has the constructors by name. Each file adds its own, so that the others can be vetted without etcd's modules.
var stores = map[string]func(address string, callers int) store{}

var ctx = context.Background()

func require(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	require(err)
	return value
}

func main() {
	var job clientJob
	require(json.Unmarshal([]byte(os.Args[4]), &job))
	target := stores[os.Args[2]](os.Args[3], job.Callers)
	data := newData(job)
	use = conversions[job.Decoding]
	switch os.Args[1] {
	case "run":
		(&runner{job: job, data: data, store: target}).serve()
	case "fill":
		data.fill(target.(clientStore), job.Callers, os.Args[5])
	case "versions":
		fmt.Println(data.versions(target.(clientStore)))
	default:
		log.Fatalf("unknown command %q", os.Args[1])
	}
}
