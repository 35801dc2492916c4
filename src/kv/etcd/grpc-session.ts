import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  constants,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
} from "node:http2";
import { unescape as percentDecoded } from "node:querystring";
import type { Duplex } from "node:stream";
import type { Clock } from "../platform/ports.ts";
import { deadlineExceeded, GrpcFailure, MessageSplitter, type Splitter } from "./grpc-messages.ts";
import type { Http2Connection } from "./http2-connect.ts";
import { connectHttp2, destroy, WINDOW_BYTES } from "./http2-connect.ts";
import { PING_INTERVAL_MS, SILENCE_MAX_MS } from "./policy.ts";

/** The method and options of a gRPC call. */
export interface GrpcCall {
  readonly path: string;
  readonly metadata: OutgoingHttpHeaders;
  /** The largest response message that is accepted. */
  readonly limitBytes: number;
  /** Receives the size of each response message before its body. If it returns false, the call is cancelled. */
  readonly accepts?: ((bytes: number) => boolean) | undefined;
}

/** A connection is replaced when it reaches this stream id, long before the ids of HTTP/2 run out. */
const STREAM_ID_MAX = 2 ** 30;

/**
 * gRPC over one HTTP/2 connection (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md). It never reconnects
 * or retries, so its owner knows which server a call reaches. All calls fail with a `GrpcFailure`.
 *
 * A session is connecting until the server's settings arrive, and calls wait for that. It is then ready, until it is
 * retired. A retired session takes no new calls, and closes after its last call.
 *
 * The gRPC libraries manage their connections themselves, so they cannot tie a request to a verified connection.
 */
export class GrpcSession {
  /** Undefined until the server has responded. */
  private connection: Http2Connection | undefined;
  private readonly cancelConnecting: () => void;
  private readonly clock: Clock;
  private readonly onRetired: (failure: GrpcFailure) => void;
  /** The calls that wait for the handshake. */
  private readonly waiting = new Set<() => void>();
  /** The calls whose responses have arrived in this turn. */
  private readonly answered: (() => void)[] = [];
  /** The error for new calls, once the session is retired. */
  private refusal: GrpcFailure | undefined;
  private openStreams = 0;
  private cancelTimer: () => void;

  /** @param onRetired called once, when the session stops taking new calls */
  constructor(url: string, dial: () => Duplex, clock: Clock, onRetired: (failure: GrpcFailure) => void) {
    this.clock = clock;
    this.onRetired = onRetired;
    this.cancelConnecting = connectHttp2(url, dial, clock, {
      onReady: (connection) => this.becomeReady(connection),
      onFailure: (error) => this.fail(textOf(error)),
    });
    this.cancelTimer = clock.after(SILENCE_MAX_MS, () => this.fail(deadlineExceeded(false)));
  }

  /** Whether the server has ever responded. */
  get hasConnected(): boolean {
    return this.connection !== undefined;
  }

  /** Makes a call with one request and one response. It is cancelled at the server when it times out. */
  unary(call: GrpcCall, request: Uint8Array, timeoutMs: number): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      let stream: ClientHttp2Stream | undefined;
      const abandon = (failure: unknown): void => {
        cancelTimer();
        this.waiting.delete(send);
        stream?.close(constants.NGHTTP2_CANCEL);
        reject(failure);
      };
      const cancelTimer = this.clock.after(timeoutMs, () => abandon(deadlineExceeded(stream !== undefined)));
      const send = (): void => {
        const opened = this.open(call);
        if (opened instanceof GrpcFailure) {
          abandon(opened);
          return;
        }
        stream = opened.stream;
        const splitter = new MessageSplitter(call.limitBytes, call.accepts);
        let response: Buffer | undefined;
        let isDone = false;
        stream.on("data", (chunk: Buffer) => {
          if (isDone) return;
          try {
            response ??= splitter.push(chunk)[0];
          } catch (failure) {
            isDone = true;
            abandon(failure);
          }
        });
        stream.on("end", () => {
          if (response === undefined || !opened.isOk) return;
          cancelTimer();
          this.deliver(() => resolve(response!));
          isDone = true;
        });
        stream.on("close", () => isDone || abandon(opened.failure));
        stream.end(request);
      };
      this.whenConnected(send);
    });
  }

  /**
   * Sends the requests on a stream, and yields the responses until `signal` is aborted. Throws if the stream ends
   * first. While the consumer pauses, flow control stops the server.
   */
  async *stream(
    call: GrpcCall,
    requests: readonly Uint8Array[],
    signal: AbortSignal,
    splitter: Splitter,
  ): AsyncGenerator<Buffer, void> {
    await new Promise<void>((resolve) => this.whenConnected(resolve));
    if (signal.aborted) return;
    const opened = this.open(call);
    if (opened instanceof GrpcFailure) throw opened;
    const { stream } = opened;
    const cancel = (): void => {
      stream.close(constants.NGHTTP2_CANCEL);
      // The stream would otherwise stay open until its buffered data has been read.
      stream.destroy();
    };
    signal.addEventListener("abort", cancel);
    try {
      stream.write(Buffer.concat(requests));
      for await (const chunk of stream.iterator({ destroyOnReturn: false }))
        for (const message of splitter.push(chunk)) if (!signal.aborted) yield message;
    } catch (error) {
      // Any other error is the stream's own, which `opened.failure` describes.
      if (error instanceof GrpcFailure) throw error;
    } finally {
      signal.removeEventListener("abort", cancel);
      cancel();
    }
    if (!signal.aborted) throw opened.failure;
  }

  /** Stops taking new calls. Calls in flight continue. */
  retire(reason: string | GrpcFailure): void {
    if (this.refusal === undefined) {
      this.refusal = typeof reason === "string" ? new GrpcFailure(reason, false) : reason;
      this.onRetired(this.refusal);
      this.releaseWaiting();
    }
    if (this.openStreams === 0) this.destroy();
  }

  /**
   * Completes the calls of one turn together. Node runs the microtasks after each stream's event, so the gateway would
   * otherwise make a system call for each reply to its clients.
   */
  private deliver(complete: () => void): void {
    if (this.openStreams === 1 && this.answered.length === 0) complete();
    else if (this.answered.push(complete) === 1)
      this.clock.endOfTurn(() => {
        for (const next of this.answered.splice(0)) next();
      });
  }

  private whenConnected(action: () => void): void {
    if (this.hasConnected || this.refusal !== undefined) action();
    else this.waiting.add(action);
  }

  private releaseWaiting(): void {
    for (const action of this.waiting) action();
    this.waiting.clear();
  }

  private becomeReady(connection: Http2Connection): void {
    const { session } = connection;
    this.connection = connection;
    session.on("goaway", () => this.retire("the server is closing the connection"));
    session.on("error", (error: Error) => this.fail(textOf(error)));
    session.on("close", () => this.fail(textOf(undefined)));
    if (session.destroyed) return;
    session.setLocalWindowSize(WINDOW_BYTES);
    this.pingLater(session);
    this.releaseWaiting();
  }

  private open({ path, metadata }: GrpcCall): CallOutcome | GrpcFailure {
    const session = this.connection?.session;
    if (session === undefined || session.closed || session.destroyed)
      this.retire("the connection was closed");
    if (this.refusal !== undefined) return this.refusal;
    const headers = {
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      te: "trailers",
      ...metadata,
    };
    const stream = session!.request(headers);
    this.openStreams += 1;
    stream.on("close", () => {
      if (--this.openStreams === 0 && this.refusal !== undefined) this.destroy();
    });
    if (stream.id! > STREAM_ID_MAX) this.retire("the connection is being replaced");
    return new CallOutcome(stream);
  }

  /** Pings the server while there are calls, because a watch on a dead connection would otherwise wait forever. */
  private pingLater(session: ClientHttp2Session): void {
    const { clock } = this;
    this.cancelTimer();
    this.cancelTimer = clock.after(PING_INTERVAL_MS, () => {
      if (this.openStreams === 0 || session.destroyed) return this.pingLater(session);
      this.cancelTimer = clock.after(SILENCE_MAX_MS, () => this.fail(deadlineExceeded(false)));
      session.ping((error) => {
        if (error === null) this.pingLater(session);
      });
    });
  }

  private fail(reason: string | GrpcFailure): void {
    this.retire(reason);
    this.destroy();
  }

  private destroy(): void {
    this.cancelTimer();
    this.cancelConnecting();
    if (this.connection !== undefined) destroy(this.connection);
  }
}

/** Collects what a stream reveals about the outcome of its call. */
class CallOutcome {
  readonly stream: ClientHttp2Stream;
  /** The trailers, or until then the headers. A call that fails at once has its status in the headers. */
  private headers: IncomingHttpHeaders = {};
  private error: Error | undefined;

  constructor(stream: ClientHttp2Stream) {
    this.stream = stream;
    const onHeaders = (headers: IncomingHttpHeaders): void => {
      this.headers = headers;
    };
    stream.on("response", onHeaders);
    stream.on("trailers", onHeaders);
    stream.on("error", (error) => {
      this.error = error;
    });
  }

  get isOk(): boolean {
    return this.headers["grpc-status"] === "0";
  }

  /** Why the call has ended without the expected response. */
  get failure(): GrpcFailure {
    // A refused stream has not been processed (RFC 9113 §8.7).
    return new GrpcFailure(this.reason, this.stream.rstCode !== constants.NGHTTP2_REFUSED_STREAM);
  }

  private get reason(): string {
    const { "grpc-status": status, "grpc-message": message, ":status": httpStatus = 200 } = this.headers;
    if (this.isOk) return "the stream has ended";
    if (status !== undefined) return message ? percentDecoded(String(message)) : `gRPC status ${status}`;
    if (Number(httpStatus) !== 200) return `HTTP status ${httpStatus}`;
    return textOf(this.error);
  }
}

/** Describes a network error. Connecting to a name fails with one error for each of its addresses. */
function textOf(error: Error | undefined): string {
  if (error === undefined) return "the connection was closed";
  return error instanceof AggregateError ? error.errors.map(textOf).join("; ") : error.message;
}
