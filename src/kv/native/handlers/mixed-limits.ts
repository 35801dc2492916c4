import { LOCK_LIMIT_LEVEL, MIXED_LIMITS_LEVEL } from "../../protocol/feature-level.ts";
import type { LockArgs } from "../../protocol/lease.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { FeatureLevels } from "../node/feature-levels.ts";
import { firstLimitOf } from "../state/locks.ts";
import type { StateMachine } from "../state/state-machine.ts";

export interface MixedLimitsParts {
  readonly machine: Pick<StateMachine, "featureLevel" | "leases" | "store">;
  readonly levels: Pick<FeatureLevels, "reachForWrite">;
}

/** The unanswered requests for one lock. Its queue does not show them yet. */
interface PendingRequests {
  /** The limit of the earliest request. */
  readonly limit: number;
  isMixed: boolean;
  count: number;
}

/**
 * Raises the feature level on the leader when a lock request is about to meet another limit (ADR 58). The request does
 * not wait for that, because the level's entry precedes it in the log. If the level cannot rise, the state machine
 * refuses the other limit.
 */
export class MixedLimits {
  private readonly parts: MixedLimitsParts;
  /** The requests by their lock's name in latin1. */
  private readonly pending = new Map<string, PendingRequests>();

  constructor(parts: MixedLimitsParts) {
    this.parts = parts;
  }

  /** Examines a request before it is queued. Returns the function that must be called instead of `reply`. */
  admit<Answer, Reply>(
    { name, onlyIfFree, limit = 1 }: LockArgs,
    reply: (answer: Answer) => Reply,
  ): (answer: Answer) => Reply {
    const { machine, levels } = this.parts;
    if (machine.featureLevel >= MIXED_LIMITS_LEVEL) return reply;
    const key = toLatin1(name);
    const requests = this.pending.get(key) ?? { limit, isMixed: false, count: 0 };
    this.pending.set(key, requests);
    requests.count += 1;
    requests.isMixed ||= requests.limit !== limit;
    if (!onlyIfFree && (requests.isMixed || this.hasOtherLimit(name, limit)))
      void levels.reachForWrite(MIXED_LIMITS_LEVEL);
    return (answer) => {
      if (--requests.count === 0) this.pending.delete(key);
      return reply(answer);
    };
  }

  private hasOtherLimit(name: Uint8Array, limit: number): boolean {
    const { machine } = this.parts;
    if (limit === 1 && machine.featureLevel < LOCK_LIMIT_LEVEL) return false;
    return (firstLimitOf(machine, name) ?? limit) !== limit;
  }
}
