import type { IncomingHttpHeaders } from "node:http";
import type { CallQueue } from "../../client/calls/call-queue.ts";
import type { Lane } from "./callers.ts";
import type { Idempotency } from "./idempotency.ts";
import type { Query } from "./query.ts";
import type { Reply } from "./reply.ts";
import type { Store } from "./store.ts";

/** The arguments of a route: the parsed request, and the resources of its caller. */
export interface ApiRequest {
  /** Calls as the request's sender. */
  readonly kv: Store;
  /** Undefined if the request has no Idempotency-Key. */
  readonly idempotency: Idempotency | undefined;
  /** The key or name in the path, or in the parameter `key`. */
  readonly name: Buffer;
  readonly query: Query;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  /** Bounds the pages that the caller's watches have read but not yet encoded. */
  readonly watchPages: CallQueue;
  /** How long the server may take for a call. */
  readonly timeoutMs: number;
  /**
   * To be called before waiting for something to happen. The signal is aborted with a `Problem` when the client has
   * left, or the server can wait no more.
   * @throws Problem when too many wait
   */
  beginWait(): AbortSignal;
  /** Keeps `kv` open, even after the response, until the result is called. */
  retain(): () => void;
  /** Runs work whose cost depends on the size of the data, within the caller's share of the server's CPU time. */
  compute<Result>(work: () => Result): Promise<Result>;
}

/** An operation of `idl/openapi.yaml`. */
export interface Route {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** After `/v1/`. What stands in braces is all the rest, slashes too. */
  readonly path: string;
  readonly parameters: readonly string[];
  /** Default: it takes no body. */
  readonly bodyBytes?: number;
  /** The route evaluates If-Match and If-None-Match. Default: it rejects them. */
  readonly isConditional?: boolean;
  /** Default: `keys`. */
  readonly lane?: Lane;
  readonly answer: (request: ApiRequest) => Promise<Reply>;
}

/** The limit of a body of JSON: what a transaction may hold, in hex. */
export const JSON_BYTES: number = 5 << 20;
