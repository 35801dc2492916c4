import { STATUS_CODES } from "node:http";
import type { Problem } from "./problem.ts";
import type { HttpRequest } from "./request.ts";

export type Headers = Readonly<Record<string, string>>;

/** Waits for the next part of an event stream. Resolves to undefined at its end. */
export type NextEvents = () => Promise<Uint8Array | undefined>;

export interface Reply {
  /** The HTTP status code. Default: 200. */
  readonly status?: number;
  /**
   * The Content-Type header. Default: `application/json` if `json` is set, and otherwise `application/octet-stream`.
   */
  readonly contentType?: string;
  readonly headers?: Headers;
  /** The request changed nothing, so it can still be refused. Default: true for GET. */
  readonly isReadOnly?: boolean;
  /** A reply has one of these four bodies. `json` must be small. */
  readonly json?: object;
  /** Builds JSON that may be large. It runs within the caller's share of CPU time. */
  readonly buildJson?: () => object;
  readonly body?: Uint8Array | string;
  readonly events?: NextEvents;
}

const PROBLEM_JSON = "application/problem+json";

export function plain(status: number, text: string): Reply {
  return { status, contentType: "text/plain; charset=utf-8", body: `${text}\n` };
}

export function problemReply(problem: Problem): Reply {
  return { status: problem.status, contentType: PROBLEM_JSON, headers: problem.headers, json: problem };
}

/** A complete response, for a connection that is closed without a valid request. */
export function closingResponse(problem: Problem): string {
  const body = `${JSON.stringify(problem)}\n`;
  return [
    `HTTP/1.1 ${problem.status} ${STATUS_CODES[problem.status]}`,
    "connection: close",
    ...Object.entries(problem.headers).map(([name, value]) => `${name}: ${value}`),
    `content-type: ${PROBLEM_JSON}`,
    `content-length: ${Buffer.byteLength(body)}`,
    "",
    body,
  ].join("\r\n");
}

/** Encodes the result of `buildJson`. A buffer keeps an unread response outside the V8 heap. */
export function encodedReply({ buildJson, ...reply }: Reply): Reply {
  const body = Buffer.from(`${JSON.stringify(buildJson!())}\n`);
  return { ...reply, contentType: "application/json", body };
}

export function bodyOf({ json, body = "" }: Reply): Uint8Array | string {
  return json === undefined ? body : `${JSON.stringify(json)}\n`;
}

/**
 * Sends a reply. Returns a promise only if the operating system has not accepted all of it yet.
 * @param commonHeaders  alternating names and values, which is the form that costs Node.js the least CPU time
 */
export function writeReply(
  request: HttpRequest,
  commonHeaders: readonly string[],
  reply: Reply,
  body: Uint8Array | string = bodyOf(reply),
): Promise<void> | undefined {
  const { response } = request;
  const { status = 200, headers, json, contentType } = reply;
  const fields = commonHeaders.slice();
  for (const name in headers) fields.push(name, headers[name]!);
  if (status !== 204 && status !== 304) {
    fields.push("content-type", contentType ?? (json ? "application/json" : "application/octet-stream"));
    fields.push("content-length", String(Buffer.byteLength(body)));
  }
  response.writeHead(status, fields);
  if (status >= 400 && wouldCloseDuringUpload(request)) endAfterUpload(request, body);
  else response.end(body);
  return response.writableFinished ? undefined : written(request, (done) => response.once("finish", done));
}

function wouldCloseDuringUpload({ message, response, expectsContinue }: HttpRequest): boolean {
  return !response.shouldKeepAlive && !message.complete && !expectsContinue;
}

/**
 * Sends the body now, but delays closing. A client that is still sending would get a reset instead of the response
 * (RFC 9112 §9.6). The server's request timeout limits the delay.
 */
function endAfterUpload({ message, response }: HttpRequest, body: Uint8Array | string): void {
  response.write(body);
  message.once("end", () => response.end()).resume();
}

/** Waits for a write's callback, or for the connection to break, in which case Node.js drops the callback. */
export function written({ connection }: HttpRequest, write: (done: () => void) => void): Promise<void> {
  const { socket } = connection;
  return new Promise((resolve) => {
    const done = (): void => {
      socket.off("close", done);
      resolve();
    };
    socket.on("close", done);
    if (socket.destroyed) done();
    else write(done);
  });
}
