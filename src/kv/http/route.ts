import type { IncomingHttpHeaders } from "node:http";
import type { KvClient } from "../client/kv-client.ts";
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
  /** How long the server may take for a call. */
  readonly timeoutMs: number;
  /**
   * To be called before waiting for something to happen. The signal is aborted with a `Problem` when the client has
   * left, or the server can wait no more.
   * @throws Problem when too many wait
   */
  beginWait(): AbortSignal;
}

export interface Reply {
  /** Default: 200. */
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** One of the three. */
  readonly json?: object;
  readonly bytes?: Uint8Array;
  readonly events?: AsyncIterable<string>;
}

/** An operation of `idl/openapi.yaml`. */
export interface Route {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** After `/v1/`. What stands in braces is all the rest, slashes too. */
  readonly path: string;
  readonly parameters: readonly string[];
  /** Default: it takes no body. */
  readonly bodyBytes?: number;
  readonly answer: (request: ApiRequest) => Promise<Reply>;
}

/** The limit of a body of JSON: what a transaction may hold, in hex. */
export const JSON_BYTES: number = 5 << 20;
