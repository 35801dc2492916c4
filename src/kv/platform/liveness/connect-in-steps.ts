import type { ByteStream, ClientTransport } from "../../../oncrpc/stream/byte-stream.ts";
import type { Clock } from "../ports.ts";

/** One round trip of connecting has timed out. */
export class StepTimeoutError extends Error {
  /** Whether the TCP handshake had succeeded. */
  readonly wasAccepted: boolean;

  constructor(timeoutMs: number, wasAccepted: boolean) {
    super(`no response within ${timeoutMs} ms`);
    this.wasAccepted = wasAccepted;
  }
}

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
  let wasAccepted = false;
  const timeOut = (): void => attempt.abort(new StepTimeoutError(stepTimeoutMs, wasAccepted));
  let stopTimer = clock.after(stepTimeoutMs, timeOut);
  const restartTimer = (): void => {
    wasAccepted = true;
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
