import type { ByteStream, ClientTransport } from "../../../oncrpc/stream/byte-stream.ts";
import type { Clock } from "../ports.ts";

/**
 * Opens a bare connection. The timeout applies to each round trip, so a distant server gets more time in total.
 * @throws Error from the transport, or if a round trip times out
 */
export async function connectInSteps(
  transport: ClientTransport,
  clock: Pick<Clock, "after">,
  stepTimeoutMs: number,
  signal?: AbortSignal,
): Promise<ByteStream> {
  signal?.throwIfAborted();
  const attempt = new AbortController();
  const cancel = (): void => attempt.abort(signal?.reason);
  const timeOut = (): void => attempt.abort(new Error(`no response within ${stepTimeoutMs} ms`));
  let stopTimer = clock.after(stepTimeoutMs, timeOut);
  const restartTimer = (): void => {
    stopTimer();
    stopTimer = clock.after(stepTimeoutMs, timeOut);
  };
  signal?.addEventListener("abort", cancel);
  try {
    return await transport.connect(attempt.signal, stepTimeoutMs, restartTimer);
  } finally {
    stopTimer();
    signal?.removeEventListener("abort", cancel);
  }
}
