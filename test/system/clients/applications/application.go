// The programs of application.ts, with the client in Go.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"sundial.example/kv"
)

var (
	name     = os.Getenv("NAME")
	instance = os.Getenv("INSTANCE")
)

func config(ctx context.Context, client *kv.Client) error {
	cache, err := client.Cache(ctx, kv.Prefix("app/config/"), kv.CacheOptions{WaitForCluster: true})
	if err != nil {
		return err
	}
	for _, err := range cache.Changes(ctx) {
		if err != nil {
			return err
		}
		phase, _ := cache.Get("app/config/phase")
		fmt.Printf("config %s\n", phase)
	}
	return nil
}

func register(ctx context.Context, client *kv.Client) error {
	options := kv.RegisterOptions{TTL: 3 * time.Second, WaitForCluster: true}
	_, err := client.Register(ctx, "app/services/"+name+"/"+instance, []byte("up"), options)
	if err == nil {
		<-ctx.Done()
	}
	return err
}

func cron(ctx context.Context, client *kv.Client) error {
	return client.Lead(ctx, "app/locks/"+name, kv.LeadOptions{TTL: 3 * time.Second}, func(ctx context.Context, _ *kv.Lock) error {
		for ctx.Err() == nil {
			if _, err := client.Put(ctx, "app/cron/"+name, []byte(instance)); err != nil {
				return err
			}
			time.Sleep(500 * time.Millisecond)
		}
		return nil
	})
}

func counter(ctx context.Context, client *kv.Client) error {
	for ctx.Err() == nil {
		code := kv.Code("added")
		if _, err := client.Add(context.Background(), "app/counters/"+name, 1); err != nil && !errors.As(err, &code) {
			return err
		}
		fmt.Println(code)
		time.Sleep(500 * time.Millisecond)
	}
	return nil
}

func reportOutage(err error) {
	if err != nil {
		fmt.Println("outage")
	} else {
		fmt.Println("recovered")
	}
}

func main() {
	client, err := kv.New(kv.Config{
		Servers:  strings.Split(os.Getenv("SUNDIAL_SERVERS"), ","),
		Certs:    os.Getenv("SUNDIAL_CERTS"),
		Timeout:  2 * time.Second,
		OnOutage: reportOutage,
	})
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	programs := map[string]func(context.Context, *kv.Client) error{
		"config": config, "register": register, "cron": cron, "counter": counter,
	}
	if err = programs[os.Getenv("ROLE")](ctx, client); err != nil && ctx.Err() == nil {
		log.Fatal(err)
	}
	if err = client.Shutdown(context.Background()); err != nil {
		log.Fatal(err)
	}
}
