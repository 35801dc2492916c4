package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"slices"
	"strconv"
	"sync"
)

const (
	settingsPrefix = "bench/"
	counterKey     = "bench/counter"
	dataPrefix     = "bench/keys/"
	lockName       = "locks/bench"
	rangeKeys      = 1000
	txnKeys        = 3
	replacedKeys   = 100

	// A transaction of fill stays below both limits, which suit etcd's defaults.
	fillKeys  = 100
	fillBytes = 512 << 10
)

type pair struct {
	key   string
	value []byte
}

type settings struct {
	Counter int
	Keys    map[string]string
}

type record struct {
	ID   int      `json:"id"`
	On   bool     `json:"on"`
	Tags []string `json:"tags"`
	Name string   `json:"name"`
}

// conversions has what a reader does with each value, by the decoding of its job.
var conversions = map[string]func(value []byte) any{
	"":     func([]byte) any { return nil },
	"text": func(value []byte) any { return string(value) },
	"json": func(value []byte) any {
		var decoded record
		require(json.Unmarshal(value, &decoded))
		return decoded
	},
}

var use func(value []byte) any

// data has each key with the value that it always has.
type data []pair

func newData(job clientJob) data {
	pairs := make(data, job.Keys)
	for number := range pairs {
		pattern := fmt.Appendf(nil, "%08d-abcdefghijklmnopqrstuvwxyz-", number)
		value := bytes.Repeat(pattern, job.ValueBytes/len(pattern)+1)[:job.ValueBytes]
		if job.Decoding != "" {
			value = fmt.Appendf(nil, `{"id":%d,"on":true,"tags":["a","b"],"name":"`, number)
			value = append(append(value, bytes.Repeat([]byte("x"), job.ValueBytes-len(value)-2)...), `"}`...)
		}
		pairs[number] = pair{fmt.Sprintf("%s%08d", dataPrefix, number), value}
	}
	return pairs
}

func (d data) check(number int, value []byte) {
	if !bytes.Equal(value, d[number].value) {
		log.Fatalf("%s has a wrong value", d[number].key)
	}
}

func (d data) checkPair(key, value []byte) {
	d.check(must(strconv.Atoi(string(key[len(dataPrefix):]))), value)
}

func (d data) fill(target clientStore, callers int, prefix string) {
	for number := range d {
		d[number].key = prefix + d[number].key
	}
	batches := make(chan []pair)
	var group sync.WaitGroup
	for range callers {
		group.Go(func() {
			for batch := range batches {
				target.putAll(batch)
			}
		})
	}
	for batch := range slices.Chunk(d, min(fillKeys, fillBytes/len(d[0].value))) {
		batches <- batch
	}
	close(batches)
	group.Wait()
}

func (d data) versions(target clientStore) (sum int) {
	keys := 0
	target.visit(func(key, value []byte, version int) {
		d.checkPair(key, value)
		keys++
		sum += version
	})
	if keys != len(d) {
		log.Fatalf("the store has %d keys instead of %d", keys, len(d))
	}
	return sum
}
