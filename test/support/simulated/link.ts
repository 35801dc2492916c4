import type { RawLink, RawLinkEvents } from "../../../src/kv/platform/liveness/connection-race.ts";
import type { ClientState } from "../../../src/oncrpc/client/client-link.ts";
import type { ExtendableCallOptions } from "../../../src/oncrpc/client/pending-calls.ts";
import { RpcCancelledError, RpcTimeoutError, RpcTransportError } from "../../../src/oncrpc/errors.ts";
import type { Procedure } from "../../../src/oncrpc/procedure.ts";
import { decodeXdr, encodeXdr } from "../../../src/xdr/index.ts";
import type { AnyProcedure, SeenCall, SimulatedHost, SimulatedNetwork } from "./network.ts";
import { SEGMENT_BYTES } from "./wire.ts";

const CONNECT_TIMEOUT_MS = 1_000;
const CALL_TIMEOUT_MS = 30_000;
/** The approximate size of the RPC and TCP headers of a message. */
const HEADER_BYTES = 80;

export interface SimulatedConnection {
  /** The process at the other end. */
  readonly target: SimulatedHost;
  /** The network discards everything on it, and neither end is told. */
  isDropped: boolean;
  hasEnded: boolean;
  receivedBytes: number;
  writtenBytes: number;
  owesReply: boolean;
  abandon(cause: Error): void;
}

/** A call that waits for its reply. */
interface WaitingCall extends SeenCall {
  sent: boolean;
  /** Takes the time-out back. */
  forgetTimeout: () => void;
  readonly resolve: (resultBytes: Uint8Array) => void;
  readonly reject: (error: Error) => void;
}

/** One process's way to call another: a connection that is made when it is needed. */
export class SimulatedLink implements RawLink {
  private readonly network: SimulatedNetwork;
  readonly host: SimulatedHost;
  readonly to: string;
  private readonly events: Partial<RawLinkEvents>;
  private readonly waiting = new Set<WaitingCall>();
  /** The current connection, if there is one. */
  traffic: SimulatedConnection | undefined;
  private connecting = false;
  private closed = false;
  /** Calls of this connection that the other end works on, and those that it has not begun to read. */
  private inFlight = 0;
  private unread: (() => void)[] = [];

  constructor(network: SimulatedNetwork, host: SimulatedHost, to: string, events: Partial<RawLinkEvents>) {
    this.network = network;
    this.host = host;
    this.to = to;
    this.events = events;
  }

  get from(): string {
    return this.host.address;
  }

  get connected(): boolean {
    return this.traffic !== undefined;
  }

  get state(): ClientState {
    if (this.closed) return "closed";
    if (this.connected) return "connected";
    return this.connecting ? "connecting" : "idle";
  }

  /** How many calls wait for their reply. */
  get callsInFlight(): number {
    return this.waiting.size;
  }

  /** @internal A call of `procedure` has no answer yet. */
  awaits(procedure: AnyProcedure): boolean {
    return [...this.waiting].some((call) => call.procedure === procedure);
  }

  async call<Args, Result>(
    procedure: Procedure<Args, Result>,
    args: Args,
    options: ExtendableCallOptions = {},
  ): Promise<Result> {
    if (this.closed) throw new RpcCancelledError("CLIENT_CLOSED", `the link to ${this.to} was closed`, false);
    const { timeoutMs = CALL_TIMEOUT_MS, signal } = options;
    if (signal?.aborted) throw this.takenBack(signal, false);
    const argBytes = encodeXdr(procedure.args, args);
    const resultBytes = await this.carry({ procedure, args, argBytes }, timeoutMs, options);
    return decodeXdr(procedure.result, resultBytes);
  }

  close(): void {
    this.closed = true;
    this.disconnect();
    this.failAll((call) => new RpcCancelledError("CLIENT_CLOSED", `${this.to}: closed`, call.sent));
  }

  /** @internal Drops the connection silently. */
  drop(): void {
    if (this.traffic !== undefined) this.traffic.isDropped = true;
  }

  /** @internal The connection with `target` is no more. */
  broken(target: SimulatedHost): void {
    if (this.traffic?.target === target && !this.traffic.isDropped) this.lose(undefined);
  }

  failCalls(cause: Error | undefined): void {
    this.failAll(() => new RpcTransportError("CONNECTION_LOST", `${this.to}: connection lost`, true, cause));
  }

  private lose(cause: Error | undefined): void {
    this.disconnect();
    this.failCalls(cause);
    this.events.onDisconnect?.();
  }

  private disconnect(): void {
    if (this.traffic !== undefined) this.traffic.hasEnded = true;
    this.traffic = undefined;
  }

  private carry(
    seen: SeenCall,
    timeoutMs: number,
    { signal, extender }: ExtendableCallOptions,
  ): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      const timeOut = (): void => {
        if (!this.waiting.has(call)) return;
        const extensionMs = call.sent ? (extender?.extensionMs(timeoutMs) ?? 0) : 0;
        if (extensionMs > 0) {
          forgetTimer = this.network.clock.after(Math.ceil(extensionMs), () => this.host.enter(timeOut));
          return;
        }
        this.fail(call, new RpcTimeoutError(`${this.to}: no reply in ${timeoutMs} ms`, timeoutMs, call.sent));
        // Nothing watches the links of test clients, so they replace a dropped connection after a timeout.
        if (this.events.onConnectStep === undefined && this.traffic?.isDropped) this.lose(undefined);
      };
      let forgetTimer = Number.isFinite(timeoutMs)
        ? this.network.clock.after(timeoutMs, () => this.host.enter(timeOut))
        : () => {};
      const takeBack = (): void => this.fail(call, this.takenBack(signal!, call.sent));
      const forgetTimeout = (): void => {
        forgetTimer();
        signal?.removeEventListener("abort", takeBack);
      };
      // A spread would cost a thirtieth of a simulation.
      const { procedure, args, argBytes } = seen;
      const call: WaitingCall = { procedure, args, argBytes, sent: false, forgetTimeout, resolve, reject };
      this.waiting.add(call);
      signal?.addEventListener("abort", takeBack);
      if (this.traffic !== undefined) this.send(call, this.traffic);
      else this.connect();
    });
  }

  private takenBack(signal: AbortSignal, sent: boolean): RpcCancelledError {
    return new RpcCancelledError("CALL_ABORTED", `${this.to}: taken back`, sent, signal.reason);
  }

  private connect(): void {
    if (this.connecting) return;
    this.connecting = true;
    const { network, from, to } = this;
    if (network.isCut(from, to) || network.isCut(to, from) || network.blockedPorts.has(to)) {
      network.clock.after(CONNECT_TIMEOUT_MS, () =>
        this.host.enter(() => this.notConnected("CONNECT_TIMEOUT")),
      );
      return;
    }
    const roundTripMs = network.shapeOf(from, to)?.roundTripMs ?? network.delayMs() + network.delayMs();
    network.clock.after(roundTripMs, () => {
      const target = network.hostAt(to);
      this.host.enter(() => {
        if (target?.isAlive) this.connectedTo(target, roundTripMs);
        else this.notConnected("CONNECT_FAILED");
      });
    });
  }

  private notConnected(code: "CONNECT_FAILED" | "CONNECT_TIMEOUT"): void {
    this.connecting = false;
    this.failAll(() => new RpcTransportError(code, `${this.to}: ${code}`, false));
  }

  private connectedTo(target: SimulatedHost, roundTripMs: number): void {
    this.connecting = false;
    if (this.closed) return;
    const connection: SimulatedConnection = {
      target,
      isDropped: false,
      hasEnded: false,
      receivedBytes: 0,
      writtenBytes: 0,
      owesReply: false,
      abandon: (cause) => this.lose(cause),
    };
    this.traffic = connection;
    this.inFlight = 0;
    this.unread = [];
    target.accept(this);
    this.events.onConnectStep?.(0, roundTripMs);
    this.events.onConnect?.();
    for (const call of this.waiting) this.send(call, connection);
  }

  private send(call: WaitingCall, connection: SimulatedConnection): void {
    call.sent = true;
    const { network, from, to } = this;
    const bytes = HEADER_BYTES + call.argBytes.length;
    connection.writtenBytes += bytes;
    connection.owesReply = true;
    network.observer?.called(from, to, call);
    network.perhapsReplay(from, to, call);
    const copies = network.isDuplicated(call.procedure) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) {
      // Each arrival has bytes of its own, as each record of a stream has.
      network.send(from, to, { connection, bytes }, () =>
        this.arrived(call, connection, Uint8Array.from(call.argBytes)),
      );
    }
  }

  private arrived(call: WaitingCall, connection: SimulatedConnection, argBytes: Uint8Array): void {
    const { target } = connection;
    if (!target.isAlive) {
      target.reset(this);
      return;
    }
    target.enter(() => {
      if (this.traffic === connection && this.inFlight >= this.network.callsInFlightLimit) {
        this.unread.push(() => this.serve(call, connection, argBytes));
      } else {
        this.serve(call, connection, argBytes);
      }
    });
  }

  private serve(call: WaitingCall, connection: SimulatedConnection, argBytes: Uint8Array): void {
    if (this.traffic === connection) this.inFlight += 1;
    connection.target.answer(call, argBytes, this.from).then(
      (resultBytes) => this.reply(call, connection, resultBytes.length, () => call.resolve(resultBytes)),
      (error: Error) => this.reply(call, connection, 0, () => call.reject(error)),
    );
  }

  private reply(
    call: WaitingCall,
    connection: SimulatedConnection,
    resultBytes: number,
    settle: () => void,
  ): void {
    if (!connection.target.isAlive) return;
    if (this.traffic === connection) {
      this.inFlight -= 1;
      this.unread.shift()?.();
    }
    let missingBytes = HEADER_BYTES + resultBytes;
    const onPart = (bytes: number = SEGMENT_BYTES): void => {
      missingBytes -= bytes;
      connection.receivedBytes += bytes;
      connection.owesReply = false;
    };
    this.network.sendBack(
      this.to,
      this.from,
      { connection, bytes: HEADER_BYTES + resultBytes, onPart },
      () => {
        this.host.enter(() => {
          onPart(missingBytes);
          if (this.traffic === connection && this.take(call)) settle();
        });
      },
    );
  }

  private fail(call: WaitingCall, error: Error): void {
    if (this.take(call) && this.host.isAlive) call.reject(error);
  }

  /** Returns false when it waits no more. */
  private take(call: WaitingCall): boolean {
    call.forgetTimeout();
    return this.waiting.delete(call);
  }

  private failAll(errorOf: (call: WaitingCall) => Error): void {
    for (const call of [...this.waiting]) this.fail(call, errorOf(call));
  }
}
