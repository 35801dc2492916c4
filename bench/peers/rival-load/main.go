// Command rival-load sends puts to ZooKeeper or NATS, as WorkClient of bench/harness/work.ts expects.
//
//	rival-load zookeeper   LEADER JSON
//	rival-load nats        LEADER JSON
//	rival-load nats-bucket SERVER        creates the bucket, and prints the name of its leader
package main

import (
	"encoding/json"
	"fmt"
	"os"
)

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "rival-load:", err)
		os.Exit(1)
	}
}

func must[T any](result T, err error) T {
	check(err)
	return result
}

func parseWork(text string) *work {
	w := &work{}
	check(json.Unmarshal([]byte(text), w))
	if w.Kind != "put" {
		check(fmt.Errorf("the kind of work must be put; got %q", w.Kind))
	}
	return w
}

func main() {
	switch args := os.Args[1:]; {
	case len(args) == 3 && args[0] == "zookeeper":
		w := parseWork(args[2])
		w.serve(openZooKeeper(args[1], w))
	case len(args) == 3 && args[0] == "nats":
		parseWork(args[2]).serve(openNats(args[1]))
	case len(args) == 2 && args[0] == "nats-bucket":
		fmt.Println(createBucket(args[1]))
	default:
		check(fmt.Errorf("expected zookeeper LEADER JSON, nats LEADER JSON or nats-bucket SERVER; got %q", args))
	}
}
