"""Creates an OpenTelemetry span for each call of the Python client.

pip install opentelemetry-sdk
PYTHONPATH=clients/python python3 examples/store/tracing.py
"""

from collections.abc import Callable

from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor, ConsoleSpanExporter

import sundial

tracer = trace.get_tracer("sundial")


def trace_call(call: sundial.Call) -> Callable[[sundial.CallResult], None] | None:
    """The `on_call` hook for `sundial.Client` or `sundial.aio.Client`. The caller's current span becomes the parent."""
    if call.background:
        return None
    attributes = {"db.system.name": "sundial", "db.operation.name": call.operation}
    span = tracer.start_span(f"sundial {call.operation}", kind=trace.SpanKind.CLIENT, attributes=attributes)

    def end(result: sundial.CallResult) -> None:
        span.set_attribute("db.response.status_code", result.outcome)
        span.set_attribute("sundial.attempts", result.attempts)
        span.set_attribute("sundial.queued_ms", result.queued * 1000)
        host, _, port = (result.server or "").rpartition(":")
        if port.isdigit():
            span.set_attributes({"server.address": host.strip("[]"), "server.port": int(port)})
        if result.outcome not in ("OK", "NOT_FOUND", "CONFLICT"):
            span.set_status(trace.StatusCode.ERROR)
        span.end()

    return end


if __name__ == "__main__":
    provider = TracerProvider()
    # This processor exports on its own thread, so the hook does not block.
    provider.add_span_processor(BatchSpanProcessor(ConsoleSpanExporter()))
    trace.set_tracer_provider(provider)

    with (
        sundial.Client(on_call=trace_call, report_lock_waits=True) as kv,
        tracer.start_as_current_span("checkout"),
    ):
        kv.put("orders/1", "paid")
