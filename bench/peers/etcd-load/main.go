// Command etcd-load drives a cluster of etcd servers through etcd's own Go client.
//
//	etcd-load check  --endpoints=…
//	etcd-load leader --endpoints=…
//	etcd-load backup --endpoints=… --file=PATH
//	etcd-load probe  --endpoints=… [--interval-ms=5]
//	etcd-load work   --endpoints=… JSON
//	etcd-load fairness --endpoints=… JSON
//	etcd-load jobs   --endpoints=… JSON
//	etcd-load leases --endpoints=… JSON
//	etcd-load large  --endpoints=… JSON
//	etcd-load aged   --endpoints=… JSON
//
// All but probe, work, fairness, large and aged print one JSON value.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strings"
)

// settings are the flags; each command looks at those that concern it.
type settings struct {
	endpoints  []string
	valueSize  int
	intervalMs int
	file       string
}

// command does its work and returns what to print as JSON; nil: nothing.
type command func(ctx context.Context, s settings) (any, error)

var commands = map[string]command{
	"check":    runCheck,
	"leader":   runLeader,
	"backup":   runBackup,
	"probe":    runProbe,
	"work":     runWork,
	"fairness": runFairness,
	"jobs":     runJobs,
	"leases":   runLeases,
	"large":    runLarge,
	"aged":     runAged,
}

func parse(name string, args []string) (settings, error) {
	var s settings
	flags := flag.NewFlagSet(name, flag.ContinueOnError)
	endpoints := flags.String("endpoints", "127.0.0.1:2379", "host:port of the servers, separated by commas")
	flags.IntVar(&s.valueSize, "value-size", 256, "bytes in a value")
	flags.IntVar(&s.intervalMs, "interval-ms", 5, "time between two writes of probe to the same server")
	flags.StringVar(&s.file, "file", "snapshot.db", "the file that backup writes")
	if err := flags.Parse(args); err != nil {
		return s, err
	}
	s.endpoints = strings.Split(*endpoints, ",")
	return s, nil
}

func run(args []string) error {
	if len(args) == 0 || commands[args[0]] == nil {
		return fmt.Errorf("the first argument must be check, leader, backup, probe, work, fairness, jobs, leases, large or aged")
	}
	s, err := parse(args[0], args[1:])
	if err != nil {
		return err
	}
	result, err := commands[args[0]](context.Background(), s)
	if err != nil || result == nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(result)
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "etcd-load:", err)
		os.Exit(1)
	}
}
