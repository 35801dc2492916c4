package kv

import (
	"errors"
	"slices"
	"testing"
)

func TestOnlyNilServersSelectTheDefault(t *testing.T) {
	for _, name := range []string{"SUNDIAL_SERVERS", "SUNDIAL_CERTS", "SUNDIAL_CONTEXT"} {
		t.Setenv(name, "")
	}
	if _, err := New(Config{Servers: []string{}}); !errors.Is(err, ErrInvalid) {
		t.Fatal(err)
	}
	var config Config
	err := config.readEnvironment()
	if err != nil || !slices.Equal(config.Servers, []string{"localhost:9001", "localhost:9002", "localhost:9003"}) {
		t.Fatal(config.Servers, err)
	}
}
