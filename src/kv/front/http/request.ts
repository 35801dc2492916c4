import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import type { HttpConnection } from "./connection.ts";
import type { ResponseMemory } from "./memory-budget.ts";

/** Matches the scheme and host of a request target that is an absolute URL (RFC 9112 §3.2.2). */
const SCHEME_AND_HOST = /^https?:\/\/[^/?]*/i;

/** A request for any path, from its headers until its response has been sent. */
export class HttpRequest {
  readonly connection: HttpConnection;
  readonly message: IncomingMessage;
  readonly response: ServerResponse;
  readonly method: string;
  /** The URL's path. It is neither decoded nor normalized, because a key may contain `..` and `//`. */
  readonly path: string;
  /** The query, without the question mark. */
  readonly search: string;
  readonly headers: IncomingHttpHeaders;
  readonly isForApi: boolean;
  /** The client sends its body only after `100 Continue`. */
  readonly expectsContinue: boolean;
  /** The memory of the response, once the API has started to handle the request. */
  memory: ResponseMemory | undefined;
  private readonly cleanups: (() => void)[] = [];

  constructor(connection: HttpConnection, response: ServerResponse, expectsContinue: boolean) {
    const { method = "GET", url = "/", headers } = response.req;
    const target = url.startsWith("/") ? url : url.replace(SCHEME_AND_HOST, "");
    const queryAt = target.indexOf("?");
    this.connection = connection;
    this.message = response.req;
    this.response = response;
    this.method = method;
    this.path = (queryAt === -1 ? target : target.slice(0, queryAt)) || "/";
    this.search = queryAt === -1 ? "" : target.slice(queryAt + 1);
    this.headers = headers;
    this.isForApi = this.path.startsWith("/v1/") || this.path === "/v1";
    this.expectsContinue = expectsContinue;
  }

  /** Whether the method only reads (RFC 9110 §9.2.1). */
  get isSafe(): boolean {
    return this.method === "GET" || this.method === "HEAD";
  }

  get isForStream(): boolean {
    return this.path === "/v1/events";
  }

  /** Runs `cleanup` when the response has been sent, or has failed. The last one added runs first. */
  onEnd(cleanup: () => void): void {
    this.cleanups.push(cleanup);
  }

  end(): void {
    while (this.cleanups.length > 0) this.cleanups.pop()!();
    this.memory?.end();
  }
}
