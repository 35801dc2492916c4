// The store's clients in Go. ../clients.ts describes the commands.
package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"sundial.example/kv"
)

const keys = 16

var (
	ctx     = context.Background()
	clients []*kv.Client
	lock    *kv.Lock
)

func connect() *kv.Client {
	timeout, _ := time.ParseDuration(os.Args[2] + "ms")
	client, err := kv.New(kv.Config{Servers: strings.Split(os.Args[1], ","), Timeout: timeout, Certs: os.Args[4]})
	if err != nil {
		log.Fatal(err)
	}
	return client
}

type firstVersion struct {
	Visits int `json:"visits"`
}

func updateNewerRecord(client *kv.Client, key, note string) error {
	if _, err := client.Put(ctx, key, fmt.Appendf(nil, `{"visits":0,"note":%q}`, note)); err != nil {
		return err
	}
	return kv.WithCodec(client.Namespace(""), kv.JSON[firstVersion]()).Update(ctx, func(tx *kv.Tx[firstVersion]) error {
		record, err := tx.Get(key)
		if err != nil {
			return err
		}
		return tx.Put(key, firstVersion{record.Visits + 1})
	})
}

func call(client *kv.Client, operation string, data []byte, number int) (err error) {
	shared, task := clients[0], number%len(clients)
	switch operation {
	case "put":
		_, err = client.Put(ctx, fmt.Sprintf("put/%d/%d", len(data), number%keys), data)
		return err
	case "hot-put":
		_, err = shared.Put(ctx, "hot", data)
		return err
	case "shared-put":
		_, err = shared.Put(ctx, fmt.Sprintf("task/%d", task), data)
		return err
	case "update":
		return updateNewerRecord(shared, fmt.Sprintf("record/%d", task), strings.Repeat("x", len(data)))
	}
	pair, err := client.Get(ctx, fmt.Sprintf("size/%d/%d", len(data), number%keys))
	if err == nil && len(pair.Value) != len(data) {
		return errors.New("the value is wrong")
	}
	return err
}

func repeat(count, calls int, operation string, data []byte) (first error) {
	for len(clients) < count {
		clients = append(clients, connect())
	}
	results := make(chan error)
	for index, client := range clients {
		go func() {
			var err error
			for number := index; number < calls*count && err == nil; number += count {
				err = call(client, operation, data, number)
			}
			results <- err
		}()
	}
	for range clients {
		first = cmp.Or(first, <-results)
	}
	return first
}

func answer(line string) (err error) {
	switch line {
	case "lock":
		lock, err = connect().Lock(ctx, "lock", kv.LockOptions{})
		return err
	case "held":
		return lock.Context().Err()
	}
	var count, calls, size int
	var operation string
	if _, err := fmt.Sscanf(line, "repeat %d %d %s %d", &count, &calls, &operation, &size); err != nil {
		return err
	}
	return repeat(count, calls, operation, make([]byte, size))
}

func main() {
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		if err := answer(input.Text()); err != nil {
			fmt.Printf("%q\n", err)
		} else {
			fmt.Println("ok")
		}
	}
}
