import type { Duplex } from "node:stream";
import type { Done__Output } from "../gen/etcd.ts";
import { KvStatus } from "../gen/kv.ts";
import type { Clock } from "../platform/ports.ts";
import { dial, type EtcdTls } from "./dial.ts";
import { EtcdError, etcdErrorOf, isFromLearner, responseTooLarge, strayText, unreachable } from "./errors.ts";
import { deadlineExceeded, GrpcFailure, MessageSplitter } from "./grpc-messages.ts";
import { type GrpcCall, GrpcSession } from "./grpc-session.ts";
import { CONNECT_BACKOFF_MS, DEAD_AFTER_MS, SEEK_INTERVAL_MS } from "./policy.ts";
import { type Method, WATCH } from "./protocol.ts";
import type { RequestMeter } from "./request-meter.ts";
import { traitsOf, type VersionTraits } from "./versions.ts";
import { WatchSplitter } from "./watch-splitter.ts";

/** The metadata and requirements that accompany a request. */
export interface Envelope {
  /** The authentication token, or an empty string if there is none. */
  readonly token: string;
  /** Makes a member without a leader reject the request immediately, and end a stream if it loses its leader. */
  readonly needsLeader: boolean;
  /** The id of the cluster that must respond. Only probes leave it out. */
  readonly cluster?: string | undefined;
  /** Receives the size of each response before its body. If it returns false, the request fails as too large. */
  readonly accepts?: ((bytes: number) => boolean) | undefined;
}

/** A connection to one member of etcd, which reconnects on demand. All methods fail with an `EtcdError`. */
export class EtcdConnection {
  readonly url: string;
  /** Increases whenever the TCP connection is lost. The next connection may reach another cluster or version. */
  generation = 0;
  /** Whether the member behind the current TCP connection is known to belong to the gateway's cluster. */
  isVerified = false;
  /** The capabilities of the member's etcd version. Valid while `isVerified` is true. */
  traits: VersionTraits = traitsOf("");
  private readonly clock: Clock;
  private readonly messageBytes: number;
  private readonly meter: RequestMeter | undefined;
  private tls: EtcdTls;
  private session: GrpcSession | undefined;
  private sessionsOpened = 0;
  /** The latest attempt to connect, if it has failed. Requests fail in the same way until `untilMs`. */
  private backoff:
    | { readonly failure: GrpcFailure; readonly pauseMs: number; readonly untilMs: number }
    | undefined;
  private responses = 0;
  private nextSeekMs = 0;
  private isClosed = false;

  constructor(url: string, tls: EtcdTls, clock: Clock, messageBytes: number, meter?: RequestMeter) {
    this.url = url;
    this.tls = tls;
    this.clock = clock;
    this.messageBytes = messageBytes;
    this.meter = meter;
  }

  /** Marks the member as verified, unless the connection on which it was probed has been lost. */
  trust(generation: number, version: string): void {
    if (generation !== this.generation) return;
    this.isVerified = true;
    this.traits = traitsOf(version);
  }

  distrust(): void {
    this.isVerified = false;
  }

  /** Sends further requests over a new TCP connection. Requests in flight continue on the old connection. */
  reconnect(): void {
    this.session?.retire("the connection is being replaced");
  }

  /** Reconnects, at a limited rate, in the hope that a load balancer or DNS name leads to a healthier member. */
  seekOtherMember(): void {
    const nowMs = this.clock.nowMs();
    if (nowMs < this.nextSeekMs) return;
    this.nextSeekMs = nowMs + SEEK_INTERVAL_MS;
    this.reconnect();
  }

  async ask<Request, Response extends Done__Output>(
    method: Method<Request, Response>,
    request: Request,
    envelope: Envelope,
    timeoutMs: number,
  ): Promise<Response> {
    const { clock, responses } = this;
    const startMs = clock.nowMs();
    let session: GrpcSession | undefined;
    let failure: EtcdError | undefined;
    try {
      session = this.usableSession(envelope);
      const message = await session.unary(this.callOf(method, envelope), method.encode(request), timeoutMs);
      this.responses += 1;
      return this.responseIn(message, method, envelope);
    } catch (error) {
      const isTimeout = error instanceof GrpcFailure && error.limit === "time";
      if (!isTimeout) this.responses += 1;
      // Reconnect if the connection was silent for the whole request, because a firewall may have dropped it.
      else if (timeoutMs >= DEAD_AFTER_MS && responses === this.responses)
        session?.retire(deadlineExceeded(false));
      failure = this.noteFailure(error, envelope);
      throw failure;
    } finally {
      this.meter?.record(method.name, failure?.code ?? "OK", clock.nowMs() - startMs);
    }
  }

  /**
   * Sends the requests on a stream, and yields responses until `signal` is aborted. Throws if the stream ends first.
   * A watch's responses come in fragments, of which only the first has a header.
   */
  async *stream<Request, Response extends Done__Output>(
    method: Method<Request, Response>,
    requests: readonly Request[],
    envelope: Envelope,
    signal: AbortSignal,
  ): AsyncGenerator<Response, void> {
    if (signal.aborted) return;
    const startMs = this.clock.nowMs();
    const isWatch = method.path === WATCH.path;
    let failure: EtcdError | undefined;
    try {
      const call = this.callOf(method, envelope);
      for await (const message of this.usableSession(envelope).stream(
        call,
        requests.map(method.encode),
        signal,
        isWatch ? new WatchSplitter(call.limitBytes) : new MessageSplitter(call.limitBytes),
      ))
        yield this.responseIn(message, method, envelope);
    } catch (error) {
      failure = this.noteFailure(error, envelope);
      throw failure;
    } finally {
      const ms = isWatch ? undefined : this.clock.nowMs() - startMs;
      this.meter?.record(method.name, failure?.code ?? "OK", ms);
    }
  }

  close(): void {
    this.isClosed = true;
    this.session?.retire("the connection is closed");
  }

  private usableSession({ cluster }: Envelope): GrpcSession {
    if (this.isClosed || (cluster !== undefined && !this.isVerified))
      throw new EtcdError("UNREACHABLE", KvStatus.KV_UNAVAILABLE, `the connection to ${this.url} is closed`);
    this.session ??= this.connect();
    return this.session;
  }

  private connect(): GrpcSession {
    const { url, clock, backoff } = this;
    if (backoff !== undefined && clock.nowMs() < backoff.untilMs) throw backoff.failure;
    this.tls = this.tls.renewed?.() ?? this.tls;
    const open = (): Duplex => dial(url, this.tls, this.sessionsOpened++);
    const session = new GrpcSession(url, open, clock, (failure) => {
      this.session = undefined;
      this.distrust();
      if (session.hasConnected) this.generation += 1;
      const pauseMs = Math.min(
        backoff === undefined ? CONNECT_BACKOFF_MS.least : 2 * backoff.pauseMs,
        CONNECT_BACKOFF_MS.most,
      );
      this.backoff = session.hasConnected
        ? undefined
        : { failure, pauseMs, untilMs: clock.nowMs() + pauseMs };
    });
    return session;
  }

  private callOf({ path }: { readonly path: string }, { token, needsLeader, accepts }: Envelope): GrpcCall {
    const metadata: Record<string, string> = {};
    if (token !== "") metadata["token"] = token;
    if (needsLeader) metadata["hasleader"] = "true";
    return { path, metadata, limitBytes: this.messageBytes, accepts };
  }

  /**
   * Decodes a response, and throws if it comes from an unexpected cluster. Behind a proxy, the cluster can change while
   * the connection lasts. The proxy's own responses have no cluster id.
   */
  private responseIn<Response extends Done__Output>(
    message: Uint8Array,
    method: Pick<Method<never, Response>, "decode">,
    { cluster }: Envelope,
  ): Response {
    let response: Response;
    try {
      response = method.decode(message);
    } catch (error) {
      throw new GrpcFailure(`the response is malformed (${(error as Error).message})`, true);
    }
    const id = response.header?.clusterId ?? "0";
    if (cluster === undefined || id === cluster || id === "0") return response;
    this.distrust();
    throw new EtcdError("NO_ANSWER", KvStatus.KV_UNAVAILABLE, strayText(this.url));
  }

  /** Converts the failure of a request to an `EtcdError`. Any other error is a bug, and is thrown. */
  private noteFailure(failure: unknown, { cluster }: Envelope): EtcdError {
    if (failure instanceof EtcdError) return failure;
    if (!(failure instanceof GrpcFailure)) throw failure;
    if (failure.limit === "size") return responseTooLarge();
    const error = (failure.wasSent ? etcdErrorOf : unreachable)(this.url, failure.message);
    // Reconnect to find a better member, except during a status probe, which must finish on the connection where it
    // started.
    const isProbe = cluster === undefined;
    if (!isProbe && (error.code === "NO_LEADER" || isFromLearner(error))) this.seekOtherMember();
    return error;
  }
}
