import type { Socket } from "node:dgram";
import type { XdrWriter } from "../../xdr/index.ts";
import { formatAddress, plainIp } from "../address.ts";
import type { CallOrigin } from "../dispatch/call-origin.ts";
import { GoneListeners } from "../dispatch/gone-listeners.ts";
import type { CredentialReader } from "../message/credential.ts";
import type { TransportKind } from "../procedure.ts";
import type { CallKey } from "./duplicate-cache.ts";

/** The socket that a {@link UdpCall} came over. */
export interface UdpCallOwner {
  readonly credentials: CredentialReader;
  readonly writer: XdrWriter;
  readonly replyLimitBytes: number;
  readonly isOpen: boolean;
  /** The reply to `call` lies in `writer`, from `start` on. */
  replied(call: UdpCall, start: number): void;
  /** The call is not answered within this turn. */
  wentOn(call: UdpCall): void;
  /** An asynchronous call has finished. */
  ended(call: UdpCall): void;
  /** Something was thrown that nothing was prepared for. */
  failed(call: UdpCall, error: unknown): void;
}

/** One datagram that may be a call, as the place that the call came from and its reply goes to. */
export class UdpCall implements CallOrigin, CallKey {
  readonly message: Uint8Array;
  /** As the system gives it. */
  readonly address: string;
  readonly port: number;
  /** At which it arrived. */
  readonly socket: Socket;
  checksum = 0;
  /** Its outcome is to be remembered, for its duplicates. */
  isToRemember = false;
  private readonly owner: UdpCallOwner;
  /** How many things its answer waits for: the handler, and the judging of its credential. */
  private awaited = 0;
  private readonly goneListeners = new GoneListeners(this);

  constructor(owner: UdpCallOwner, message: Uint8Array, address: string, port: number, socket: Socket) {
    this.socket = socket;
    this.owner = owner;
    this.message = message;
    this.address = address;
    this.port = port;
  }

  get kind(): TransportKind {
    return "udp";
  }

  get caller(): undefined {
    return undefined;
  }

  get peer(): string {
    return formatAddress(plainIp(this.address), this.port);
  }

  get credentials(): CredentialReader {
    return this.owner.credentials;
  }

  get writer(): XdrWriter {
    return this.owner.writer;
  }

  get replyLimitBytes(): number {
    return this.owner.replyLimitBytes;
  }

  get isOpen(): boolean {
    return this.owner.isOpen;
  }

  /** There is always room: what the system does not take is lost, and asked for again. */
  get hasRoom(): boolean {
    return true;
  }

  /** False: the answer was given in the turn in which the call came, or there will be none. */
  get isGoingOn(): boolean {
    return this.awaited > 0;
  }

  room(): Promise<void> {
    return Promise.resolve();
  }

  mayReply(): boolean {
    return true;
  }

  deferReply(write: () => void): void {
    write();
  }

  beginReply(): number {
    return this.owner.writer.position;
  }

  endReply(start: number): void {
    this.owner.replied(this, start);
  }

  callBegan(): void {
    this.awaited += 1;
    if (this.awaited === 1) this.owner.wentOn(this);
  }

  callEnded(): void {
    this.awaited -= 1;
    if (this.awaited === 0) this.owner.ended(this);
  }

  fail(error: unknown): void {
    this.owner.failed(this, error);
  }

  onGone(listener: () => void): () => void {
    return this.goneListeners.add(listener, !this.owner.isOpen);
  }

  /** There will be nobody to answer. */
  tellGone(): void {
    this.goneListeners.tell();
  }
}
