import type { IncomingHttpHeaders } from "node:http";
import type { CallQueue } from "../client/call-queue.ts";
import type { KvClient } from "../client/kv-client.ts";
import type { Lane } from "./callers.ts";
import type { Query } from "./query.ts";
import type { Writes } from "./writes.ts";

/** A request that was admitted, with its whole body. */
export interface ApiRequest {
  /** Calls as the request's sender. */
  readonly kv: KvClient;
  readonly writes: Writes;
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
  /** Runs work whose cost depends on the size of the data, within the caller's share of the server's CPU time. */
  compute<Result>(work: () => Result): Promise<Result>;
}

/** Waits for the next part of an event stream. Resolves to undefined at its end. */
export type NextEvents = () => Promise<Uint8Array | undefined>;

export interface Reply {
  /** Default: 200. */
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** The request changed nothing, so it can still be refused. Default: true for GET. */
  readonly isReadOnly?: boolean;
  /** A reply has one of these four bodies. `json` must be small. */
  readonly json?: object;
  /** Builds JSON that may be large. It runs within the caller's share of CPU time. */
  readonly buildJson?: () => object;
  readonly bytes?: Uint8Array;
  readonly events?: NextEvents;
}

/** An operation of `idl/openapi.yaml`. */
export interface Route {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** After `/v1/`. What stands in braces is all the rest, slashes too. */
  readonly path: string;
  readonly parameters: readonly string[];
  /** Default: it takes no body. */
  readonly bodyBytes?: number;
  /** Default: `keys`. */
  readonly lane?: Lane;
  readonly answer: (request: ApiRequest) => Promise<Reply>;
}

/** The limit of a body of JSON: what a transaction may hold, in hex. */
export const JSON_BYTES: number = 5 << 20;
