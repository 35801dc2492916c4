import type { ServerId } from "../../../raft/index.ts";
import { KvStatus } from "../../gen/kv.ts";
import type { MemoryAccount } from "../../platform/memory-account.ts";
import type { Clock } from "../../platform/ports.ts";
import type { HeldKeys } from "../../protocol/held-keys.ts";
import { refusal } from "../../protocol/refusal.ts";
import { MEMORY_FULL_LASTS_AFTER_MS, STATE_STEP_BYTES } from "../policy.ts";
import type { FollowerHealth } from "./health/follower-health.ts";
import { keysFullMessage } from "./key-memory.ts";
import type { MemoryState } from "./memory-state.ts";
import { areKeysFull } from "./memory-state.ts";
import type { LimitRefusal } from "./quota.ts";
import type { StateMemory } from "./state-memory.ts";

export interface GrowthGateParts {
  readonly self: ServerId;
  readonly memory: StateMemory;
  /** Returns the deleted keys that are kept for unreachable members. */
  readonly heldKeys: () => HeldKeys | undefined;
  readonly followers: Pick<FollowerHealth, "voterAtMeasuredLimit" | "askForAlarms">;
  readonly account: Pick<MemoryAccount, "refusals">;
  readonly clock: Pick<Clock, "nowMs">;
}

/**
 * On the leader, stops the state from growing while a voter is at its measured limit. That voter must
 * apply whatever is committed, and the memory that its clients have used often cannot hold keys.
 */
export class GrowthGate {
  private readonly parts: GrowthGateParts;
  /** The size of the state when the voters were last asked. */
  private askedAtBytes = 0;
  private closedSinceMs: number | undefined;

  constructor(parts: GrowthGateParts) {
    this.parts = parts;
  }

  /** Returns the voter that has no memory for more state, or 0 if there is none. Call it for each write that adds state. */
  findFullVoter(): ServerId {
    const { self, memory, followers } = this.parts;
    const { usedBytes } = memory;
    // The regular check of the voters' health is too rare for a bulk load.
    if (Math.abs(usedBytes - this.askedAtBytes) >= STATE_STEP_BYTES) {
      this.askedAtBytes = usedBytes;
      followers.askForAlarms();
    }
    const server = memory.isAtMeasuredLimit ? self : followers.voterAtMeasuredLimit;
    if (server === 0) this.closedSinceMs = undefined;
    return server;
  }

  /** The state of this server's own memory. */
  get state(): MemoryState {
    return this.parts.memory.state;
  }

  get hasRoomForSessions(): boolean {
    return this.parts.memory.hasRoomForSessions;
  }

  /** Returns and counts the refusal of a new session. Sessions expire, so the shortage does not last. */
  refuseSession(): LimitRefusal {
    this.parts.account.refusals += 1;
    return refusal(
      KvStatus.KV_BUSY,
      "the servers' memory for sessions is full; nothing was written, but reads and existing sessions still work; wait up to ten minutes, reuse clients, or give the servers more memory",
    );
  }

  /** Returns the refusal of a write that `state` does not allow. */
  refuseHere(): LimitRefusal {
    const { memory, heldKeys } = this.parts;
    if (!areKeysFull(memory)) return this.refuseForVoter();
    return refusal(KvStatus.KV_NO_SPACE, keysFullMessage(memory, heldKeys()));
  }

  /** Returns and counts a refusal. Clients retry through a short peak of memory, but not through a lasting shortage. */
  refuseForVoter(): LimitRefusal {
    const { self, account, clock } = this.parts;
    const server = this.findFullVoter();
    if (server === self) account.refusals += 1;
    this.closedSinceMs ??= clock.nowMs();
    const isLasting = clock.nowMs() - this.closedSinceMs >= MEMORY_FULL_LASTS_AFTER_MS;
    return refusal(
      isLasting ? KvStatus.KV_NO_SPACE : KvStatus.KV_BUSY,
      `server ${server}'s memory is full; nothing was written, but reads and deletes still work; ${this.advice}`,
    );
  }

  private get advice(): string {
    const { hasHistoryToFree, keepsAllHistory } = this.parts.memory;
    if (!hasHistoryToFree)
      return "delete keys, close unused clients, or give it more memory; if deletes have not helped, restart it";
    if (keepsAllHistory)
      return "history-size is none, so discard history with kv_client compact, or give it more memory";
    return "if this lasts, the cluster compacts its history, which takes about a minute; give it more memory if this recurs";
  }
}
