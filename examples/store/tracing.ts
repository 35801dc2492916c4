/**
 * An OpenTelemetry span for each call of the store's client. Set up the SDK as usual, and then call:
 *
 *     traceCalls(trace.getTracer("sundial"));
 *     const kv = new KvClient({ reportLockWaits: true });
 */
import { SpanKind, SpanStatusCode, type Tracer } from "@opentelemetry/api";
import { observeCalls } from "sundial-kv";
import { parseAddress } from "sundial-kv/oncrpc";

const EXPECTED_OUTCOMES = ["OK", "NOT_FOUND", "CONFLICT"];

/** Returns a function that stops the tracing. */
export function traceCalls(tracer: Tracer): () => void {
  return observeCalls(({ operation, background }) => {
    if (background) return undefined;
    const attributes = { "db.system.name": "sundial", "db.operation.name": operation };
    const span = tracer.startSpan(`sundial ${operation}`, { kind: SpanKind.CLIENT, attributes });
    return ({ outcome, server, attempts, queuedMs }) => {
      const address = server === undefined ? undefined : parseAddress(server);
      span.setAttributes({
        "db.response.status_code": outcome,
        "server.address": address?.host,
        "server.port": address?.port,
        "sundial.attempts": attempts,
        "sundial.queued_ms": queuedMs,
      });
      if (!EXPECTED_OUTCOMES.includes(outcome)) span.setStatus({ code: SpanStatusCode.ERROR });
      span.end();
    };
  });
}
