import { once } from "node:events";
import { connect, type NetConnectOpts, type Socket } from "node:net";
import { connect as connectTls, createSecureContext, TLSSocket } from "node:tls";
import { probeCall, startTlsReply } from "../../support/tls-peer.ts";
import { fragment } from "./framing.ts";
import { PROG, VERSIONS } from "./gauntlet-model.ts";
import { readRecords } from "./record-stream.ts";

const HANDSHAKE_MS = 60_000;
/** One for all connections: making it costs as much as a handshake. */
const ANY_SERVER = createSecureContext({ ca: [] });
const NO_BYTES = Buffer.alloc(0);

/** The client's end of a connection: bytes out, and replies in, by no code of the runtime. */
export class Wire {
  /** Messages that have come and that nobody has taken. */
  readonly replies: Buffer[] = [];
  /** What came is not a stream of records. */
  isGarbled = false;
  /** The server has ended its side. */
  hasEnded = false;
  /** It is gone, both ways. */
  isClosed = false;
  /** It broke, so that what was on its way may be lost. */
  hasFailed = false;
  private readonly socket: Socket;
  private unread: Buffer = NO_BYTES;
  private wake: (() => void) | undefined;

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.setNoDelay(true);
    socket.on("data", (chunk: Buffer) => this.onData(chunk));
    socket.on("end", () => {
      this.hasEnded = true;
      this.wake?.();
    });
    socket.on("error", () => {
      this.hasFailed = true;
    });
    socket.on("close", () => {
      this.isClosed = true;
      this.wake?.();
    });
  }

  /** @param readAtOnce  false: nothing is read before {@link resume} */
  static open(to: NetConnectOpts, readAtOnce: boolean = true): Promise<Wire> {
    return new Promise((resolve, reject) => {
      const socket = connect({ ...to, allowHalfOpen: true });
      socket.once("error", reject);
      socket.once("connect", () => {
        socket.off("error", reject);
        const wire = new Wire(socket);
        if (!readAtOnce) socket.pause();
        resolve(wire);
      });
    });
  }

  /** Makes a connection and asks for TLS on it (RFC 9289 §4.1); what is sent and comes is what is inside. */
  static async openTls(to: NetConnectOpts): Promise<Wire> {
    const plain = await Wire.open(to);
    plain.send(fragment(Buffer.from(probeCall(1, { prog: PROG, vers: VERSIONS[0]! })), true));
    await plain.until(() => plain.replies.length > 0 || plain.isOver, HANDSHAKE_MS);
    if (plain.replies[0]?.equals(startTlsReply(1)) !== true) throw new Error("the server does not begin TLS");
    const { socket } = plain;
    socket.removeAllListeners("data");
    const secured = connectTls({
      socket,
      secureContext: ANY_SERVER,
      ALPNProtocols: ["sunrpc"],
      rejectUnauthorized: false,
    });
    await once(secured, "secureConnect");
    return new Wire(secured);
  }

  /** Nothing more comes. */
  get isOver(): boolean {
    return this.hasEnded || this.isClosed;
  }

  send(bytes: Buffer): void {
    this.socket.write(bytes);
  }

  /** Reads what comes, from now on. */
  resume(): void {
    this.socket.resume();
  }

  /** Ends this side; the server may go on. */
  halfClose(): void {
    this.socket.end();
  }

  /** Tears it down, where that is possible with a reset. */
  abort(): void {
    if (this.socket.remoteFamily === undefined || this.socket instanceof TLSSocket) this.socket.destroy();
    else this.socket.resetAndDestroy();
  }

  destroy(): void {
    this.socket.destroy();
  }

  /** Waits until `condition` holds, which is asked whenever something happens. Returns false when it did not in time. */
  until(condition: () => boolean, patienceMs: number): Promise<boolean> {
    if (condition()) return Promise.resolve(true);
    return new Promise((resolve) => {
      const done = (holds: boolean): void => {
        clearTimeout(timer);
        this.wake = undefined;
        resolve(holds);
      };
      const timer = setTimeout(() => done(false), patienceMs);
      this.wake = () => {
        if (condition()) done(true);
      };
    });
  }

  private onData(chunk: Buffer): void {
    this.unread = this.unread.length === 0 ? chunk : Buffer.concat([this.unread, chunk]);
    const { messages, end, endAt } = readRecords(this.unread);
    this.replies.push(...messages);
    this.unread = end === "whole" ? NO_BYTES : this.unread.subarray(endAt);
    this.isGarbled = end === "broken";
    this.wake?.();
  }
}
