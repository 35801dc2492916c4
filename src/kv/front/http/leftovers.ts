/** Undoes or reports the first step of a request whose later step has failed. */

import { Deadline } from "../../platform/deadline.ts";
import { sleep } from "../../platform/sleep.ts";
import { realClock } from "../real-ports.ts";
import { Problem, problemOf } from "./problem.ts";
import type { ApiRequest } from "./route.ts";

/** Something that a failed request may have left in the store. */
export interface Leftover {
  readonly description: string;
  /** The URL at which the client can delete it. */
  readonly url: string;
}

const BUSY_PAUSE_MS = 100;
const BACKGROUND_PAUSE_MS = 1_000;
const BACKGROUND_LIMIT_MS = 300_000;

/** Returns an UNCERTAIN problem that names the leftover. An internal error is returned unchanged. */
export function uncertainWith({ description, url }: Leftover, cause: unknown): unknown {
  const problem = problemOf(cause);
  if (problem === undefined) return cause;
  const detail = `${description} may remain until it expires or you delete ${url}: ${problem.message}`;
  return new Problem("UNCERTAIN", detail, { fields: { leftover: url } });
}

/**
 * Removes a leftover. If that fails for now, the attempts continue after the response.
 * @throws Problem `UNCERTAIN`
 */
export async function undo(
  request: ApiRequest,
  leftover: Leftover,
  remove: () => Promise<unknown>,
): Promise<void> {
  try {
    await retryWhileBusy(request, remove);
  } catch (error) {
    // Keep trying: TTLs pause without a quorum, so an abandoned queue entry would outlast the outage and get the lock.
    if (isTemporary(error))
      void retry(remove, isTemporary, BACKGROUND_PAUSE_MS, BACKGROUND_LIMIT_MS)
        .catch(() => {})
        .finally(request.retain());
    throw uncertainWith(leftover, error);
  }
}

/** Retries a cleanup call after KV_BUSY. Other calls leave that retry to the HTTP client. */
export function retryWhileBusy<Result>(
  { timeoutMs }: ApiRequest,
  call: () => Promise<Result>,
): Promise<Result> {
  return retry(call, (error) => problemOf(error)?.code === "BUSY", BUSY_PAUSE_MS, timeoutMs);
}

function isTemporary(error: unknown): boolean {
  const status = problemOf(error)?.status;
  return status === 503 || status === 504;
}

async function retry<Result>(
  call: () => Promise<Result>,
  shouldRetry: (error: unknown) => boolean,
  pauseMs: number,
  limitMs: number,
): Promise<Result> {
  const deadline = new Deadline(realClock, limitMs);
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!shouldRetry(error) || deadline.hasPassed) throw error;
    }
    await sleep(realClock, pauseMs);
  }
}
