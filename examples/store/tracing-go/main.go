// This program creates an OpenTelemetry span for each call of a client, and prints the spans.
//
//	go run .
package main

import (
	"context"
	"log"
	"net"
	"slices"
	"strconv"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/exporters/stdout/stdouttrace"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"sundial.example/kv"
)

var tracer = otel.Tracer("sundial")

func traceCall(ctx context.Context, call kv.Call) func(kv.CallResult) {
	if call.Background {
		return nil
	}
	_, span := tracer.Start(ctx, "sundial "+call.Operation, trace.WithSpanKind(trace.SpanKindClient))
	return func(result kv.CallResult) {
		defer span.End()
		span.SetAttributes(
			attribute.String("db.system.name", "sundial"),
			attribute.String("db.operation.name", call.Operation),
			attribute.String("db.response.status_code", result.Outcome),
			attribute.Int("sundial.attempts", result.Attempts),
			attribute.Float64("sundial.queued_ms", 1000*result.Queued.Seconds()),
		)
		host, portText, _ := net.SplitHostPort(result.Server)
		if port, err := strconv.Atoi(portText); err == nil {
			span.SetAttributes(attribute.String("server.address", host), attribute.Int("server.port", port))
		}
		if !slices.Contains([]string{"OK", "NOT_FOUND", "CONFLICT"}, result.Outcome) {
			span.SetStatus(codes.Error, result.Outcome)
		}
	}
}

func main() {
	exporter, err := stdouttrace.New()
	if err != nil {
		log.Fatal(err)
	}
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter))
	defer provider.Shutdown(context.Background())
	otel.SetTracerProvider(provider)

	client, err := kv.New(kv.Config{OnCall: traceCall, ReportLockWaits: true})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	ctx, span := tracer.Start(context.Background(), "save greeting")
	defer span.End()
	if _, err = client.Put(ctx, "greeting", []byte("Hello World")); err != nil {
		log.Print(err)
	}
}
