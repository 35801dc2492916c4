import { setTimeout as sleep } from "node:timers/promises";
import { ROUND_BACKOFF } from "../../../kv/client/policy.ts";
import { realClock } from "../../../kv/front/real-ports.ts";
import { connectInSteps, StepTimeoutError } from "../../../kv/platform/liveness/connect-in-steps.ts";
import { CONNECT_STEP_TIMEOUT_MS, SLOW_CONNECT_MS } from "../../../kv/platform/liveness/policy.ts";
import { backoffDelayMs } from "../../../oncrpc/client/backoff.ts";
import type { ByteStream, ClientTransport } from "../../../oncrpc/stream/byte-stream.ts";

/** A connection, and the index of its server. */
export interface Reached {
  readonly stream: ByteStream;
  readonly at: number;
}

/**
 * Tries the servers in turn, and returns the first connection. If some accept it but stay silent, they may just be slow.
 * One connection to each of them then gets more time, while further rounds try fresh connections.
 * @throws Error that says why each server was not reached
 */
export async function reachAny(
  transports: readonly ClientTransport[],
  order: readonly number[],
  isAvoided: (at: number) => boolean,
  closing: AbortSignal,
): Promise<Reached> {
  const ended = new AbortController();
  const end = (): void => ended.abort();
  const errors = new Map<number, Error>();
  const tryEach = async (servers: readonly number[], timeoutMs: number): Promise<Reached | undefined> => {
    for (const at of servers) {
      if (closing.aborted || ended.signal.aborted || isAvoided(at)) continue;
      try {
        const stream = await connectInSteps(transports[at]!, realClock, timeoutMs, ended.signal);
        if (!ended.signal.aborted) return { stream, at };
        stream.destroy();
      } catch (error) {
        if (!ended.signal.aborted) errors.set(at, error as Error);
      }
    }
    return undefined;
  };
  const keepTrying = async (): Promise<Reached | undefined> => {
    for (let round = 0; !ended.signal.aborted; round++) {
      await sleep(backoffDelayMs(round, Math.random(), ROUND_BACKOFF));
      const reached = await tryEach(order, CONNECT_STEP_TIMEOUT_MS);
      if (reached !== undefined) return reached;
    }
    return undefined;
  };
  closing.addEventListener("abort", end);
  try {
    const first = await tryEach(order, CONNECT_STEP_TIMEOUT_MS);
    if (first !== undefined) return first;
    const slow = [...errors].filter(([, error]) => wasSilent(error)).map(([at]) => at);
    const reached = await Promise.race([tryEach(slow, SLOW_CONNECT_MS), keepTrying()]);
    if (reached !== undefined) return reached;
    throw new Error(
      [...errors].map(([at, { message }]) => `${transports[at]!.target}: ${message}`).join("; "),
    );
  } finally {
    end();
    closing.removeEventListener("abort", end);
  }
}

function wasSilent(error: Error): boolean {
  return error instanceof StepTimeoutError && error.wasAccepted;
}
