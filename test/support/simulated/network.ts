import type { RawLinkEvents } from "../../../src/kv/platform/liveness/connection-race.ts";
import { PeerPath } from "../../../src/kv/platform/liveness/peer-path.ts";
import { WatchedLink, type WatchedLinkEvents } from "../../../src/kv/platform/liveness/watched-link.ts";
import type { Network } from "../../../src/kv/platform/ports.ts";
import { RpcAcceptedError } from "../../../src/oncrpc/errors.ts";
import { AcceptStat } from "../../../src/oncrpc/gen/rpc.ts";
import { CallRefusal } from "../../../src/oncrpc/index.ts";
import { encodeResult, ResultNotReady } from "../../../src/oncrpc/late-result.ts";
import type { Procedure, RpcService } from "../../../src/oncrpc/procedure.ts";
import { decodeXdr } from "../../../src/xdr/index.ts";
import { callContext } from "../call-context.ts";
import type { ProcessClock, SimulatedClock } from "./clock.ts";
import { type SimulatedConnection, SimulatedLink } from "./link.ts";
import { Wire } from "./wire.ts";

// biome-ignore lint/suspicious/noExplicitAny: the network carries calls of all kinds alike
export type AnyProcedure = Procedure<any, any>;

/** How the network treats what is sent over it. Shares are from 0 to 1. */
export interface Weather {
  readonly minDelayMs: number;
  readonly maxDelayMs: number;
  /** Requests, and replies, that never arrive. The connection stays. */
  readonly lostShare: number;
  /** Requests that arrive twice; only those that `mayDuplicate` names. */
  readonly duplicatedShare: number;
  /** Requests of the same kinds that come once more, long after they were sent, whoever is there by then. Default: 0. */
  readonly replayedShare?: number;
}

/** The properties of a real link, on which each connection delivers its messages in order. */
export interface LinkShape {
  readonly roundTripMs: number;
  readonly megabitsPerSecond: number;
  /** A longer message never arrives, and blocks its connection, as with an MTU black hole. */
  readonly largestMessageBytes?: number;
}

export const CALM: Weather = { minDelayMs: 0.2, maxDelayMs: 0.4, lostShare: 0, duplicatedShare: 0 };

/** Sees everything that leaves a process, at that moment. */
export interface NetworkObserver {
  called(from: string, to: string, call: SeenCall): void;
  /** @param result  as the handler returned it */
  answered(from: string, to: string, call: SeenCall, result: unknown, resultBytes: Uint8Array): void;
  /** A call comes once more that was answered long ago. */
  replayed(from: string, to: string, procedure: AnyProcedure): void;
}

export interface SeenCall {
  readonly procedure: AnyProcedure;
  readonly args: unknown;
  readonly argBytes: Uint8Array;
}

const REPLAY_MAX_MS = 10_000;

/**
 * A network that carries RPC calls between processes of one simulation, as TCP connections would: the bytes of
 * calls and results go through the real codecs and the real dispatch tables. Delays are drawn for each message by
 * itself, so that messages overtake each other.
 *
 * Where a way is cut, what is sent is held up, and arrives when the way is open again, if the connection still
 * stands by then; the sender does not notice, but for its own time-outs.
 */
export class SimulatedNetwork {
  weather: Weather = CALM;
  /** The link between two addresses. Without one, the weather sets the delays and bandwidth is unlimited. */
  shapeOf: (from: string, to: string) => LinkShape | undefined = () => undefined;
  /** What may come twice. TCP does not do that; who claims not to mind is made to show it. */
  mayDuplicate: (procedure: AnyProcedure) => boolean = () => false;
  /** Calls of one connection that a server takes at a time, as the real one; others wait. */
  callsInFlightLimit = 1_024;
  /** Errors that handlers threw, which the callers see as SYSTEM_ERR. */
  readonly handlerErrors: unknown[] = [];
  observer: NetworkObserver | undefined;
  /** @internal */
  readonly blockedPorts: Set<string> = new Set();
  /** Called when some have been parted from others. */
  onParted: () => void = () => {};
  readonly clock: SimulatedClock;
  private readonly random: () => number;
  private readonly hosts = new Map<string, SimulatedHost>();
  private readonly cuts = new Set<string>();
  private readonly stalled = new Set<string>();
  private readonly wires = new Map<string, Wire>();
  private heldUp: Message[] = [];

  constructor(clock: SimulatedClock, random: () => number) {
    this.clock = clock;
    this.random = random;
  }

  /**
   * A process begins at `address`; nobody can reach it before it serves something.
   * @param process  what comes enters it there; default: it is always ready
   */
  host(address: string, process?: ProcessClock): SimulatedHost {
    return new SimulatedHost(this, address, process);
  }

  /** Nothing gets from one address to the other any more; the way back stays as it is. */
  cut(from: string, to: string): void {
    this.cuts.add(wayOf(from, to));
  }

  /** Cuts both ways between each of `some` and each of `others`. */
  part(some: readonly string[], others: readonly string[]): void {
    for (const one of some) {
      for (const other of others) {
        this.cut(one, other);
        this.cut(other, one);
      }
    }
    this.onParted();
  }

  /**
   * The connections that `from` has made to `to` are stuck, as when TCP waits to send again what was lost: calls on them and
   * their answers are held up. Those that `to` has made are not.
   */
  stall(from: string, to: string): void {
    this.stalled.add(wayOf(from, to));
  }

  /** Silently drops all current connections of a server, as a firewall does that loses its table. New ones work. */
  dropConnections(address: string): void {
    this.hosts.get(address)?.dropConnections();
  }

  /** Silently drops the current and future connections to an address until `heal`. Its own connections work. */
  blockPort(address: string): void {
    this.blockedPorts.add(address);
    this.hosts.get(address)?.dropIncomingConnections();
  }

  /** Whether the link is slow, or `from` still uses a dropped connection on it. */
  isImpaired(from: string, to: string): boolean {
    return this.shapeOf(from, to) !== undefined || this.hosts.get(from)?.usesDroppedConnection(to) === true;
  }

  /** The bytes that have crossed a shaped link in one direction. */
  sentBytes(from: string, to: string): number {
    return this.wires.get(wayOf(from, to))?.sentBytes ?? 0;
  }

  /** What was stalled goes on. */
  goOn(from: string, to: string): void {
    this.stalled.delete(wayOf(from, to));
    this.sendHeldUp();
  }

  /** Loses the messages that cuts and stalls have held up so far. */
  dropHeldUp(): void {
    this.heldUp = [];
  }

  /** Opens all ways, and lets all connections go on. */
  heal(): void {
    this.cuts.clear();
    this.blockedPorts.clear();
    this.stalled.clear();
    this.sendHeldUp();
  }

  /** A process has called another, and has no answer yet, or no connection. */
  awaits(from: string, to: string, procedure: AnyProcedure): boolean {
    return this.hosts.get(from)?.awaits(to, procedure) ?? false;
  }

  /** @internal */
  begin(host: SimulatedHost): void {
    if (this.hosts.get(host.address) === host) return;
    if (this.hosts.has(host.address)) throw new Error(`${host.address} is in use`);
    this.hosts.set(host.address, host);
  }

  /** @internal */
  end(host: SimulatedHost): void {
    if (this.hosts.get(host.address) === host) this.hosts.delete(host.address);
  }

  /** @internal */
  hostAt(address: string): SimulatedHost | undefined {
    return this.hosts.get(address);
  }

  /** @internal */
  isCut(from: string, to: string): boolean {
    return this.cuts.has(wayOf(from, to));
  }

  /** @internal */
  isStalled(from: string, to: string): boolean {
    return this.stalled.has(wayOf(from, to));
  }

  /** @internal A call goes from one address to another, and perhaps gets there. */
  send(from: string, to: string, payload: Payload, arrive: () => void): void {
    const way = wayOf(from, to);
    this.sendOnce(this.shapeOf(from, to), payload, {
      way,
      connection: way,
      arrive,
      stoodMs: this.clock.stoodMs,
    });
  }

  /** @internal The same for an answer, on the connection on which the call came. */
  sendBack(from: string, to: string, payload: Payload, arrive: () => void): void {
    const { stoodMs } = this.clock;
    this.sendOnce(this.shapeOf(from, to), payload, {
      way: wayOf(from, to),
      connection: wayOf(to, from),
      arrive,
      stoodMs,
    });
  }

  /** @internal */
  isDuplicated(procedure: AnyProcedure): boolean {
    return this.mayDuplicate(procedure) && this.random() < this.weather.duplicatedShare;
  }

  /** @internal The network may keep a call for long, and bring it again when nobody waits for the answer any more. */
  perhapsReplay(from: string, to: string, call: SeenCall): void {
    const { replayedShare = 0 } = this.weather;
    if (replayedShare === 0 || !this.mayDuplicate(call.procedure) || this.random() >= replayedShare) return;
    this.clock.after(this.random() * REPLAY_MAX_MS, () => {
      const host = this.hosts.get(to);
      if (host === undefined || this.isCut(from, to)) return;
      this.observer?.replayed(from, to, call.procedure);
      host.enter(() => void host.answer(call, Uint8Array.from(call.argBytes), from).catch(() => {}));
    });
  }

  /** @internal */
  delayMs(): number {
    const { minDelayMs, maxDelayMs } = this.weather;
    return minDelayMs + this.random() * (maxDelayMs - minDelayMs);
  }

  private sendOnce(shape: LinkShape | undefined, payload: Payload, message: Message): void {
    if (payload.bytes > (shape?.largestMessageBytes ?? payload.bytes)) payload.connection.isDropped = true;
    if (payload.connection.isDropped || this.random() < this.weather.lostShare) return;
    if (shape === undefined) this.travel(message);
    else this.sendInSegments(shape, payload, message);
  }

  private sendInSegments(shape: LinkShape, { connection, bytes, onPart }: Payload, message: Message): void {
    const wire = this.wires.get(message.way) ?? new Wire(this.clock);
    this.wires.set(message.way, wire);
    wire.bytesPerMs = shape.megabitsPerSecond * 125;
    wire.send(connection, {
      bytes,
      isCancelled: () => connection.hasEnded,
      onSegment: (isLast) => {
        const arrive = isLast ? message.arrive : onPart;
        if (arrive !== undefined && !connection.isDropped)
          this.travel({ ...message, arrive }, shape.roundTripMs / 2);
      },
    });
  }

  private travel(message: Message, delayMs: number = this.delayMs()): void {
    this.clock.after(delayMs, () => {
      // Nothing is on its way for as long as machines stand still.
      if (message.stoodMs !== this.clock.stoodMs) return;
      if (this.cuts.has(message.way) || this.stalled.has(message.connection)) this.heldUp.push(message);
      else message.arrive();
    });
  }

  private sendHeldUp(): void {
    const { heldUp } = this;
    this.heldUp = [];
    for (const message of heldUp) this.travel(message);
  }
}

interface Payload {
  readonly connection: SimulatedConnection;
  readonly bytes: number;
  /** Called when a part of a long message has arrived. */
  readonly onPart?: () => void;
}

interface Message {
  readonly way: string;
  /** The way of the calls on its connection. */
  readonly connection: string;
  readonly arrive: () => void;
  /** For how long all machines had stood still when it was sent. */
  readonly stoodMs: number;
}

function wayOf(from: string, to: string): string {
  return `${from} → ${to}`;
}

/** A process on the network, from its start to its end. */
export class SimulatedHost {
  readonly address: string;
  /** The network as a server at this address uses it. */
  readonly peers: Network = { link: (address, events) => this.watchedLink(address, events) };
  /** Told of what a handler threw. */
  onHandlerError: (error: unknown) => void = () => {};
  /** Called with the size of each request that arrives, and of each response. */
  onMessage: (bytes: number) => void = () => {};
  private readonly network: SimulatedNetwork;
  private readonly process: ProcessClock | undefined;
  private services: readonly RpcService[] = [];
  private readonly incoming = new Set<SimulatedLink>();
  private readonly outgoing: SimulatedLink[] = [];
  private readonly paths = new Map<string, PeerPath>();
  private alive = true;
  private nextXid = 1;

  constructor(network: SimulatedNetwork, address: string, process: ProcessClock | undefined) {
    this.network = network;
    this.address = address;
    this.process = process;
  }

  /** @internal Something comes from the network. */
  enter(callback: () => void): void {
    if (!this.alive) return;
    if (this.process === undefined) callback();
    else this.process.enter(callback);
  }

  get isAlive(): boolean {
    return this.alive;
  }

  serve(services: readonly RpcService[]): void {
    this.services = services;
    this.network.begin(this);
  }

  link(address: string, events: Partial<RawLinkEvents> = {}): SimulatedLink {
    const link = new SimulatedLink(this.network, this, address, events);
    this.outgoing.push(link);
    return link;
  }

  /** A link with the detection of dead peers that real servers and clients use. */
  watchedLink(address: string, events: WatchedLinkEvents): WatchedLink {
    const path = this.paths.get(address) ?? new PeerPath();
    this.paths.set(address, path);
    return new WatchedLink((rawEvents) => this.link(address, rawEvents), path, this, events);
  }

  nowMs(): number {
    return this.process?.nowMs() ?? this.network.clock.nowMs;
  }

  every(periodMs: number, check: () => void): () => void {
    const clock = this.process ?? this.network.clock;
    let isStopped = false;
    const next = (): void => {
      if (isStopped || !this.alive) return;
      clock.after(periodMs, next);
      check();
    };
    clock.after(periodMs, next);
    return () => {
      isStopped = true;
    };
  }

  /** @internal */
  usesDroppedConnection(address: string): boolean {
    return this.outgoing.some(({ to, traffic }) => to === address && traffic?.isDropped === true);
  }

  /** @internal */
  dropConnections(): void {
    for (const link of [...this.incoming, ...this.outgoing]) link.drop();
  }

  /** @internal */
  dropIncomingConnections(): void {
    for (const link of this.incoming) link.drop();
  }

  /** The process ends, and its connections with it. */
  end(): void {
    this.alive = false;
    this.network.end(this);
    for (const link of this.incoming) this.reset(link);
  }

  /** @internal */
  awaits(address: string, procedure: AnyProcedure): boolean {
    return this.outgoing.some((link) => link.to === address && link.awaits(procedure));
  }

  /** @internal */
  accept(link: SimulatedLink): void {
    this.incoming.add(link);
  }

  /** @internal The other end learns that this one is gone, when it can be reached. */
  reset(link: SimulatedLink): void {
    this.incoming.delete(link);
    this.network.clock.after(this.network.delayMs(), () => {
      if (!this.network.isCut(this.address, link.from)) link.host.enter(() => link.broken(this));
    });
  }

  /** @internal Answers a call. @throws (the promise) what the caller gets to see */
  async answer(call: SeenCall, argBytes: Uint8Array, peer: string): Promise<Uint8Array> {
    const { procedure } = call;
    const service = this.services.find(
      ({ prog, vers }) => prog === procedure.prog && vers === procedure.vers,
    );
    const row = service?.procedures.get(procedure.proc);
    if (row === undefined) throw refusal(AcceptStat.PROC_UNAVAIL, procedure.name);
    this.onMessage(argBytes.length);
    const args = decodeXdr(row.procedure.args, argBytes);
    const context = callContext({ peer, xid: this.nextXid++, argBytes });
    try {
      const result = await row.handler(args, context);
      let resultBytes: Uint8Array | undefined;
      while (resultBytes === undefined) {
        try {
          resultBytes = encodeResult(row.procedure.result, result);
        } catch (error) {
          if (!(error instanceof ResultNotReady)) throw error;
          await error.ready;
        }
      }
      this.onMessage(resultBytes.length);
      const seen: unknown = decodeXdr(row.procedure.result, resultBytes);
      if (this.alive) this.network.observer?.answered(this.address, peer, call, seen, resultBytes);
      return resultBytes;
    } catch (error) {
      if (this.alive && !(error instanceof CallRefusal)) {
        this.network.handlerErrors.push(error);
        this.onHandlerError(error);
      }
      const isUnavailable =
        error instanceof CallRefusal &&
        "acceptStat" in error.refusedWith &&
        error.refusedWith.acceptStat === AcceptStat.PROC_UNAVAIL;
      throw refusal(isUnavailable ? AcceptStat.PROC_UNAVAIL : AcceptStat.SYSTEM_ERR, procedure.name);
    }
  }
}

function refusal(
  stat: typeof AcceptStat.SYSTEM_ERR | typeof AcceptStat.PROC_UNAVAIL,
  name: string,
): RpcAcceptedError {
  return new RpcAcceptedError(`${name} is answered ${stat}`, stat);
}
