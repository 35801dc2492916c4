import { logFor } from "../../base/debug-log.ts";
import { describeSystemError } from "../../base/system-error.ts";
import { timerDelay } from "../../base/timer-delay.ts";
import { contain } from "../contain.ts";
import { RpcTransportError } from "../errors.ts";
import { isPromise } from "../late-result.ts";
import { avoidAddress } from "../stream/address-race.ts";
import type { ByteStream, ClientTransport } from "../stream/byte-stream.ts";
import { type BackoffOptions, backoffDelayMs } from "./backoff.ts";
import { ClientConnection, type ClientConnectionOptions } from "./client-connection.ts";

const log = logFor("oncrpc:client");

export interface ClientLinkOptions extends ClientConnectionOptions {
  readonly connectTimeoutMs: number;
  readonly backoff: BackoffOptions;
  readonly onConnectStep?: ((step: number, elapsedMs: number) => void) | undefined;
  readonly keepsHandshake?: (() => boolean) | undefined;
}

/** Receives the events of a {@link ClientLink}. */
export interface ClientLinkOwner {
  onLinkUp(connection: ClientConnection): void;
  /**
   * Handles a received record.
   * @throws RpcProtocolError if the record is invalid, which closes the connection
   */
  onRecord(record: Uint8Array): void;
  /** Called when the connection is lost (`wasUp` is true), or an attempt to connect fails or times out. */
  onLinkDown(error: RpcTransportError, wasUp: boolean): void;
  /** Reports an unexpected exception. It never throws. */
  onError(error: unknown): void;
}

/** The state of a client's connection. See the table at {@link ClientLink}. */
export type ClientState = "idle" | "waiting" | "connecting" | "connected" | "closed";

/**
 * Connects and reconnects a client, with backoff. It holds at most one connection, and does not track calls.
 *
 * | state | transitions |
 * |---|---|
 * | idle: there is no connection | `open` → connecting; or waiting, if the last attempt failed a moment ago |
 * | waiting: for the back-off to pass | the end of the delay → connecting |
 * | connecting | success → connected; failure, or taking too long → idle |
 * | connected | the end of the connection, from either side → idle |
 * | closed | nothing; every state goes there by `close` |
 */
export class ClientLink {
  private readonly transport: ClientTransport;
  private readonly options: ClientLinkOptions;
  private readonly owner: ClientLinkOwner;
  private current: ClientState = "idle";
  private connection: ClientConnection | undefined;
  /** Aborts the connection attempt in progress, if there is one. */
  private attempt: AbortController | undefined;
  /** The timer for the backoff delay or the connect timeout. */
  private timer: NodeJS.Timeout | undefined;
  /** The number of connections that have failed or ended since the last reply. It determines the backoff. */
  private failures = 0;
  private notBeforeMs = 0;
  /** The round trips that the current attempt has finished. */
  private steps = 0;
  /** The IP address and port that have accepted the current attempt, if the transport has reported them. */
  private peer: string | undefined;

  constructor(transport: ClientTransport, options: ClientLinkOptions, owner: ClientLinkOwner) {
    this.transport = transport;
    this.options = options;
    this.owner = owner;
  }

  get state(): ClientState {
    return this.current;
  }

  /** Starts connecting if the link is idle. The owner then receives `onLinkUp` or `onLinkDown`. */
  open(): void {
    if (this.current !== "idle") return;
    const delayMs = Math.ceil(this.notBeforeMs - performance.now());
    if (delayMs > 0) {
      this.current = "waiting";
      this.timer = setTimeout(() => void this.connect(), delayMs);
    } else {
      void this.connect();
    }
  }

  /** Closes the link permanently, without calling `onLinkDown`. */
  close(): void {
    this.current = "closed";
    this.attempt?.abort();
    this.endAttempt();
    this.connection?.close();
    this.connection = undefined;
  }

  private async connect(): Promise<void> {
    this.current = "connecting";
    const attempt = new AbortController();
    this.attempt = attempt;
    const { connectTimeoutMs } = this.options;
    this.timer = setTimeout(() => this.timedOut(attempt), timerDelay(connectTimeoutMs));
    log("connecting to %s", this.transport.target);
    const beganMs = performance.now();
    try {
      const onStep = this.stepReporter(attempt);
      const stream = await this.transport.connect(attempt.signal, connectTimeoutMs, onStep);
      onStep();
      this.connected(attempt, stream, performance.now() - beganMs);
    } catch (error) {
      this.connectFailed(attempt, error);
    }
  }

  private timedOut(attempt: AbortController): void {
    const { connectTimeoutMs, keepsHandshake } = this.options;
    const message = `cannot connect to ${this.transport.target}: no answer within ${connectTimeoutMs} ms`;
    const error = new RpcTransportError("CONNECT_TIMEOUT", message, false);
    if (this.steps > 0 && keepsHandshake?.() === true) {
      if (this.peer !== undefined) avoidAddress(this.peer);
      this.timer?.refresh();
      this.owner.onLinkDown(error, false);
    } else {
      attempt.abort();
      this.connectFailed(attempt, error);
    }
  }

  private stepReporter(attempt: AbortController): (peer?: string) => void {
    const { onConnectStep } = this.options;
    this.steps = 0;
    let startedMs = performance.now();
    return (peer) => {
      if (onConnectStep === undefined || attempt !== this.attempt) return;
      this.peer = peer ?? this.peer;
      this.timer?.refresh();
      const returned: unknown = onConnectStep(this.steps++, performance.now() - startedMs);
      // If `onConnectStep` returns a promise, only report its rejection. Unlike an exception, it may come too late to
      // fail the connection attempt.
      if (isPromise(returned)) returned.then(undefined, (error) => this.owner.onError(error));
      startedMs = performance.now();
    };
  }

  private connected(attempt: AbortController, stream: ByteStream, connectMs: number): void {
    // The attempt has already timed out or been cancelled, so discard its connection.
    if (attempt !== this.attempt) {
      stream.destroy();
      return;
    }
    log("connected to %s", this.transport.target);
    const connection = new ClientConnection(stream, this.options, {
      onRecord: (record) => {
        this.failures = 0;
        this.owner.onRecord(record);
      },
      onLost: (cause) => this.lost(cause),
      onError: (error) => this.owner.onError(error),
    });
    connection.connectMs = connectMs;
    this.endAttempt();
    this.current = "connected";
    this.connection = connection;
    contain(() => this.owner.onLinkUp(connection), connection.fail);
  }

  private connectFailed(attempt: AbortController, error: unknown): void {
    if (attempt !== this.attempt) return;
    this.endAttempt();
    if (error instanceof RpcTransportError) {
      this.down(error, false);
    } else {
      const message = `cannot connect to ${this.transport.target}: ${describeSystemError(error)}`;
      this.down(new RpcTransportError("CONNECT_FAILED", message, false, error), false);
    }
  }

  private endAttempt(): void {
    clearTimeout(this.timer);
    this.attempt = undefined;
  }

  private lost(cause: Error): void {
    this.connection = undefined;
    const message = `connection to ${this.transport.target} lost: ${describeSystemError(cause)}`;
    this.down(new RpcTransportError("CONNECTION_LOST", message, true, cause), true);
  }

  private down(error: RpcTransportError, wasUp: boolean): void {
    log("%s", error.message);
    this.current = "idle";
    this.notBeforeMs = performance.now() + backoffDelayMs(this.failures, Math.random(), this.options.backoff);
    this.failures += 1;
    this.owner.onLinkDown(error, wasUp);
  }
}
