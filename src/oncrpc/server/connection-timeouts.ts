import { SERVER_LINGER_MS } from "../policy.ts";
import type { CallInput } from "./call-input.ts";
import type { ConnectionTls } from "./connection-tls.ts";
import type { ReplyOutput } from "./reply-output.ts";
import { isOverdue, type ServerLimits } from "./server-limits.ts";
import type { Stall } from "./stalls.ts";

/** The reasons for closing a connection whose timeout has expired. */
export const Expiry = {
  IDLE: "idle for too long",
  RECORD: "a record was not finished in time",
  WRITE: "replies were not read in time",
  HANDSHAKE: "the TLS handshake was not finished in time",
  LINGER: "the peer did not end its side",
} as const;

export type Expiry = (typeof Expiry)[keyof typeof Expiry];

/** The parts of a connection that can wait for its peer. */
export interface TimedParts {
  readonly reader: CallInput;
  readonly output: ReplyOutput;
  readonly securing: ConnectionTls | undefined;
}

/** Decides when a server connection has waited too long for its peer. All times come from `performance.now()`. */
export class ConnectionTimeouts {
  /** The time of the last activity. */
  activeMs: number = performance.now();
  /** When this side ended the connection, or undefined if it has not. */
  endingSinceMs: number | undefined;
  private readonly limits: ServerLimits;
  private readonly parts: TimedParts;

  constructor(limits: ServerLimits, parts: TimedParts) {
    this.limits = limits;
    this.parts = parts;
  }

  /** Returns the timeout that has expired, if there is one. */
  expiry(nowMs: number, idleSinceMs: number | undefined, hasUnconfirmedSends: boolean): Expiry | undefined {
    const { reader, output, securing } = this.parts;
    const { idleTimeoutMs, recordTimeoutMs, writeTimeoutMs, handshakeTimeoutMs } = this.limits;
    if (isOverdue(idleSinceMs, idleTimeoutMs, nowMs)) return Expiry.IDLE;
    if (isOverdue(reader.lateSinceMs, recordTimeoutMs, nowMs)) return Expiry.RECORD;
    if (isOverdue(output.heldSinceMs, writeTimeoutMs, nowMs)) return Expiry.WRITE;
    if (isOverdue(securing?.sinceMs, handshakeTimeoutMs, nowMs)) return Expiry.HANDSHAKE;
    return this.isLingerOver(nowMs, hasUnconfirmedSends) ? Expiry.LINGER : undefined;
  }

  /** Moves the start of every running timeout past a stall. */
  postpone(stall: Stall): void {
    const { reader, output, securing } = this.parts;
    this.activeMs = stall.postpone(this.activeMs);
    reader.postponeTimeout(stall);
    if (output.heldSinceMs !== undefined) output.heldSinceMs = stall.postpone(output.heldSinceMs);
    if (securing?.sinceMs !== undefined) securing.sinceMs = stall.postpone(securing.sinceMs);
    if (this.endingSinceMs !== undefined) this.endingSinceMs = stall.postpone(this.endingSinceMs);
  }

  /**
   * Whether to stop waiting for the peer to end its side. Input on a closed socket causes a reset, which discards the
   * replies that are still in transit. A peer that keeps sending therefore gets up to `closeTimeoutMs`.
   */
  private isLingerOver(nowMs: number, hasUnconfirmedSends: boolean): boolean {
    const { writeTimeoutMs, closeTimeoutMs } = this.limits;
    if (hasUnconfirmedSends) return isOverdue(this.endingSinceMs, writeTimeoutMs, nowMs);
    if (!isOverdue(this.endingSinceMs, SERVER_LINGER_MS, nowMs)) return false;
    const isPeerSilent = isOverdue(this.activeMs, SERVER_LINGER_MS, nowMs);
    return isPeerSilent || isOverdue(this.endingSinceMs, closeTimeoutMs, nowMs);
  }
}
