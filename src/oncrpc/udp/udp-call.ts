import type { Socket } from "node:dgram";
import type { XdrWriter } from "../../xdr/index.ts";
import { formatAddress, plainIp } from "../address.ts";
import type { CallOrigin } from "../dispatch/call-origin.ts";
import { GoneListeners } from "../dispatch/gone-listeners.ts";
import type { CredentialReader } from "../message/credential.ts";
import type { TransportKind } from "../procedure.ts";
import type { CallKey } from "./duplicate-cache.ts";

/** The listener that received a {@link UdpCall}. */
export interface UdpCallOwner {
  readonly credentials: CredentialReader;
  readonly writer: XdrWriter;
  readonly replyLimitBytes: number;
  readonly isOpen: boolean;
  /** Sends the reply to `call`, which is in `writer` from offset `start`. */
  replied(call: UdpCall, start: number): void;
  /** Called when a call becomes asynchronous, and so counts as in flight. */
  becameAsync(call: UdpCall): void;
  /** An asynchronous call has finished. */
  ended(call: UdpCall): void;
  /** Reports an unexpected exception, and discards any partly written reply. */
  failed(call: UdpCall, error: unknown): void;
}

/**
 * A received datagram, which may be a call. It is the dispatcher's `CallOrigin`, and routes the reply to the sender.
 */
export class UdpCall implements CallOrigin, CallKey {
  readonly message: Uint8Array;
  /** The sender's IP address, exactly as the socket reports it. */
  readonly address: string;
  readonly port: number;
  /** The socket that received the datagram, and that sends the reply. */
  readonly socket: Socket;
  checksum = 0;
  /** Whether the call's outcome has yet to be stored in the duplicate request cache. */
  shouldCache = false;
  holdsReply = false;
  private readonly owner: UdpCallOwner;
  /** The number of asynchronous steps (authentication and the handler) that the reply is waiting for. */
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

  /** Always true, because UDP has no backpressure. If a reply is dropped, the client retransmits its call. */
  get hasRoom(): boolean {
    return true;
  }

  /** Whether the call is still waiting for asynchronous authentication or its handler. */
  get isInFlight(): boolean {
    return this.awaited > 0;
  }

  mayStart(): boolean {
    return true;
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
    if (this.awaited === 1) this.owner.becameAsync(this);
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

  /** Calls the `onGone` listeners, because the port has closed and no reply can be sent. */
  notifyGone(): void {
    this.goneListeners.notify();
  }
}
