import type { Raft, ServerId } from "../../../../raft/index.ts";
import type { Clock } from "../../../platform/ports.ts";
import type { StateMachine } from "../../state/state-machine.ts";

const CHECK_MS = 1_000;
/** How long a preferred server must be healthy before it gets the leadership. Each handover doubles it. */
const FIRST_WAIT_MS = 10_000;
const LONGEST_WAIT_MS = 600_000;
/** After this time without a handover, the wait is short again. */
const FORGET_AFTER_MS = 1_800_000;

export interface PreferredLeadersParts {
  readonly raft: Pick<Raft, "role" | "status" | "isTransferring" | "transferLeadership">;
  readonly machine: Pick<StateMachine, "settings">;
  readonly clock: Clock;
  /** Whether a server is a healthy voter. */
  readonly canLead: (server: ServerId) => boolean;
  readonly onHandOver: (to: ServerId) => void;
}

/** Makes a leader that is not preferred hand over to a preferred server that has been healthy for a while. */
export class PreferredLeaders {
  private readonly parts: PreferredLeadersParts;
  private healthySinceMs = new Map<ServerId, number>();
  private nextCheckMs = 0;
  private lastHandOver = { atMs: 0, setting: "", nextWaitMs: FIRST_WAIT_MS };

  constructor(parts: PreferredLeadersParts) {
    this.parts = parts;
  }

  check(): void {
    const { raft, machine, clock, canLead } = this.parts;
    const preferred = machine.settings.preferredLeaders;
    const nowMs = clock.nowMs();
    if (raft.role !== "leader" || preferred.length === 0) {
      this.healthySinceMs.clear();
      return;
    }
    if (nowMs < this.nextCheckMs) return;
    this.nextCheckMs = nowMs + CHECK_MS;
    const { id } = raft.status();
    const candidates = preferred.includes(id) ? [] : preferred.filter(canLead);
    this.healthySinceMs = new Map(
      candidates.map((server) => [server, this.healthySinceMs.get(server) ?? nowMs]),
    );
    if (!raft.isTransferring) this.handOverIfDue(preferred.join(), nowMs);
  }

  private handOverIfDue(setting: string, nowMs: number): void {
    const last = this.lastHandOver;
    const isRepeated = setting === last.setting && nowMs - last.atMs < FORGET_AFTER_MS;
    const waitMs = isRepeated ? last.nextWaitMs : FIRST_WAIT_MS;
    const [target] = [...this.healthySinceMs].find(([, sinceMs]) => nowMs - sinceMs >= waitMs) ?? [];
    if (target === undefined || this.parts.raft.transferLeadership(target) === 0) return;
    // If the handover fails, another preferred server is tried first.
    this.healthySinceMs.delete(target);
    this.lastHandOver = { atMs: nowMs, setting, nextWaitMs: Math.min(2 * waitMs, LONGEST_WAIT_MS) };
    this.parts.onHandOver(target);
  }
}
