// An HTTP service that gives each request a deadline of 500 ms. workload.ts describes its routes.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"sundial.example/kv"
)

const deadline = 500 * time.Millisecond

type service struct{ client *kv.Client }

func (s service) add(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), deadline)
	defer cancel()
	sum, err := s.client.Add(ctx, r.FormValue("key"), 1)
	switch {
	case errors.Is(err, kv.ErrUncertain):
		http.Error(w, err.Error(), http.StatusGatewayTimeout)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		fmt.Fprint(w, sum)
	}
}

func (s service) locked(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), deadline)
	defer cancel()
	err := s.client.WithLock(ctx, r.FormValue("name"), kv.LockOptions{}, func(_ context.Context, lock *kv.Lock) error {
		file, err := os.OpenFile(r.FormValue("log"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
		fmt.Fprintln(file, "enter", lock.Ticket)
		time.Sleep(10 * time.Millisecond)
		fmt.Fprintln(file, "leave", lock.Ticket)
		return file.Close()
	})
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

func main() {
	servers := strings.Split(os.Getenv("SUNDIAL_SERVERS"), ",")
	client, err := kv.New(kv.Config{Servers: servers, Certs: os.Getenv("SUNDIAL_CERTS")})
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("GET /ready", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("POST /add", service{client}.add)
	http.HandleFunc("POST /locked", service{client}.locked)

	ctx := context.Background()
	running, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	server := http.Server{Addr: "127.0.0.1:" + os.Getenv("PORT")}
	go func() {
		if err := server.ListenAndServe(); err != http.ErrServerClosed {
			log.Fatal(err)
		}
	}()
	<-running.Done()
	if err := errors.Join(server.Shutdown(ctx), client.Shutdown(ctx)); err != nil {
		log.Fatal(err)
	}
}
