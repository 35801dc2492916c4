/**
 * An OpenTelemetry span for each call, on clients and on servers:
 *
 *     const calc = new CalcV1Client(interceptCaller(rpc, tracing(trace.getTracer("calc"))));
 *     new RpcServer({ services: [interceptService(calcV1Service(handlers), tracing(trace.getTracer("calc")))] });
 *
 * A call has no headers, so the spans of the two sides are not linked.
 */
import { SpanKind, SpanStatusCode, type Tracer } from "@opentelemetry/api";
import { type Interceptor, RpcError } from "sundial-kv/oncrpc";

export function tracing(tracer: Tracer): Interceptor {
  return (call, next) => {
    const { name, vers, proc } = call.procedure;
    const kind = call.context === undefined ? SpanKind.CLIENT : SpanKind.SERVER;
    const attributes = {
      "rpc.system": "onc_rpc",
      "onc_rpc.version": vers,
      "onc_rpc.procedure.name": name,
      "onc_rpc.procedure.number": proc,
    };
    return tracer.startActiveSpan(name, { kind, attributes }, async (span) => {
      try {
        return await next(call);
      } catch (error) {
        span.setAttribute("error.type", error instanceof RpcError ? error.code : "_OTHER");
        span.setStatus({ code: SpanStatusCode.ERROR, message: String(error) });
        throw error;
      } finally {
        span.end();
      }
    });
  };
}
