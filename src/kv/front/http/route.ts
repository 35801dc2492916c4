import type { IncomingHttpHeaders } from "node:http";
import type { CallQueue } from "../../client/calls/call-queue.ts";
import type { Clock } from "../../platform/ports.ts";
import type { Waiters } from "../../protocol/procedure-row.ts";
import type { Lane } from "./callers.ts";
import type { Idempotency } from "./idempotency.ts";
import type { ResponseMemory } from "./memory-budget.ts";
import type { Query } from "./query.ts";
import type { Reply } from "./reply.ts";
import type { Store } from "./store.ts";

/** The arguments of a route: the parsed request, and the resources of its caller. */
export interface ApiRequest {
  /** A client of the store that acts with the identity of the request's sender. */
  readonly kv: Store;
  /** The state for deduplicating retries, or undefined if the request has no Idempotency-Key. */
  readonly idempotency: Idempotency | undefined;
  /** The key or name in the path, or in the parameter `key` or `prefix`. */
  readonly name: Buffer;
  readonly query: Query;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  /** Bounds the pages that the caller's watches have read but not yet encoded. */
  readonly watchPages: CallQueue;
  /** The memory of the response, within the budget that all callers share. */
  readonly memory: Pick<ResponseMemory, "bytes" | "tryHold" | "tryHoldInTurn" | "waitFor">;
  /** The cluster's clock, from which ages count back. */
  readonly clock: Pick<Clock, "timeOfDayMs">;
  /** The address at which `kv_client` reaches this server. */
  readonly server: string;
  /** How long the server may take for a call. */
  readonly timeoutMs: number;
  /**
   * Registers the request as a long poll. The returned signal is aborted with a `Problem` when the client disconnects
   * or the server can no longer serve it.
   * @throws Problem if too many requests are waiting
   */
  beginWait(waiters: Waiters): AbortSignal;
  /** Keeps `kv` open, even after the response, until the returned function is called. */
  retain(): () => void;
  /** Runs work whose cost depends on the size of the data, within the caller's share of the server's CPU time. */
  compute<Result>(work: () => Result): Promise<Result>;
}

/** An operation of `idl/openapi.yaml`. */
export interface Route {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** The path after `/v1/`. A placeholder in braces matches the rest of the path, including slashes. */
  readonly path: string;
  readonly parameters: readonly string[];
  /** The maximum size of the request body. By default, no body is allowed. */
  readonly bodyBytes?: number;
  /** The route evaluates If-Match and If-None-Match. Default: it rejects them. */
  readonly isConditional?: boolean;
  /** The route is a write that is always safe to repeat, so it ignores an Idempotency-Key. */
  readonly isRepeatable?: boolean;
  /** The class of requests whose connection and budgets this route shares. Default: `keys`. */
  readonly lane?: Lane;
  readonly answer: (request: ApiRequest) => Promise<Reply>;
}
