import { KvStatus } from "../../gen/kv.ts";
import { type MemoryAccount, UNLIMITED_SHARE } from "../../platform/memory-account.ts";
import { refusal } from "../../protocol/refusal.ts";
import { SESSION_IDLE_LIMIT_MS } from "../state/limits.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { leaseBytesOf } from "./lease-capacity.ts";
import type { LogTime } from "./log-time.ts";

const EXHAUSTED =
  "the leader has used up its memory; nothing was written, but reads and deletes still work; retry later; if this lasts, restart that server, or give the servers more memory";

export interface StateMemoryParts {
  readonly machine: Pick<StateMachine, "store" | "leases" | "sessions">;
  readonly logTime: Pick<LogTime, "nowMs">;
  /** The server's account. Without it, only the separate limits on keys, leases and sessions apply. */
  readonly account: MemoryAccount | undefined;
}

/**
 * Charges keys, leases and sessions to the server's account, and limits their sum (ADR 59). Every member holds the same
 * state, so the leader's refusal protects all members that have as much memory.
 */
export class StateMemory {
  private readonly parts: StateMemoryParts;
  /** The limit for the whole state. It does not depend on the clients, which make room for the state. */
  private readonly limitBytes: number;
  private mostKeyBytes = 0;
  private mostLeaseBytes = 0;

  constructor(parts: StateMemoryParts) {
    this.parts = parts;
    this.limitBytes = (parts.account?.open("state", () => this.heldBytes()) ?? UNLIMITED_SHARE).limitBytes;
  }

  /** The memory that leases and sessions leave for keys. */
  get forKeysBytes(): number {
    return Math.max(0, this.limitBytes - leaseBytesOf(this.parts.machine.leases) - this.sessionBytes);
  }

  /** The memory that keys and sessions leave for leases. */
  get forLeasesBytes(): number {
    return Math.max(0, this.limitBytes - this.parts.machine.store.indexBytes - this.sessionBytes);
  }

  /** Whether the state must not grow, because the process's measured memory is at its limit. */
  get isFrozen(): boolean {
    return this.parts.account?.hasOutgrown("state") === true;
  }

  /** Returns and counts the refusal of a write while the state is frozen. */
  refuseGrowth(): { readonly status: typeof KvStatus.KV_BUSY; readonly message: string } {
    this.parts.account!.refusals += 1;
    return refusal(KvStatus.KV_BUSY, EXHAUSTED);
  }

  private get usedBytes(): number {
    const { store, leases, sessions } = this.parts.machine;
    return store.indexBytes + leaseBytesOf(leases) + sessions.archivedBytes;
  }

  /** Returns the memory that the state holds. Keys and leases reuse what they free, but no other part can use it. */
  private heldBytes(): number {
    const { store, leases, sessions } = this.parts.machine;
    this.mostKeyBytes = Math.max(this.mostKeyBytes, store.indexBytes);
    this.mostLeaseBytes = Math.max(this.mostLeaseBytes, leaseBytesOf(leases));
    return this.mostKeyBytes + this.mostLeaseBytes + sessions.archivedBytes;
  }

  /** Only a write removes expired sessions, so they must not be the reason why writes are refused. */
  private get sessionBytes(): number {
    const { machine, logTime } = this.parts;
    const { archivedBytes } = machine.sessions;
    if (archivedBytes === 0 || this.usedBytes <= this.limitBytes) return archivedBytes;
    const nowMs = logTime.nowMs();
    return nowMs === undefined
      ? archivedBytes
      : machine.sessions.archivedBytesSince(nowMs - SESSION_IDLE_LIMIT_MS);
  }
}
