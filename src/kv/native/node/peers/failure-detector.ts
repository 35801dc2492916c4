import { logFor } from "../../../../base/debug-log.ts";
import type { Raft, ServerId, Term } from "../../../../raft/index.ts";
import type { Clock } from "../../../platform/ports.ts";
import { SETTLING_TIMEOUTS, TICK_MS } from "../../policy.ts";
import type { Peers } from "./peers.ts";
import { type HeartbeatTimes, SilenceLimit } from "./silence-limit.ts";

const debug = logFor("kv:peer");

export interface FailureDetectorParts extends HeartbeatTimes {
  readonly raft: Pick<Raft, "role" | "term" | "leader" | "suspectLeader">;
  readonly peers: Pick<Peers, "isReachable">;
  readonly clock: Pick<Clock, "nowMs">;
  /** Whether a silent member is suspected before the election timeout. If not, the detector suspects nobody. */
  readonly suspectsEarly: boolean;
}

/** The time since a member's last Raft message. */
interface Silence {
  readonly server: ServerId;
  sinceMs: number;
  /** When the member's messages began, or resumed after an outage. */
  contactMs: number;
  /** This server's term at the member's last message. */
  term: Term;
  /** The part of the silence during which this process was running, and could have received a message. */
  ticks: number;
  isSuspected: boolean;
}

/**
 * Suspects a silent member before the election timeout. A follower watches its leader, and starts a pre-vote.
 * A leader watches its followers. Both report a suspect as unreachable, which makes its clients move.
 */
export class FailureDetector {
  private readonly parts: FailureDetectorParts;
  private readonly limit: SilenceLimit;
  private silences: Silence[] = [];

  constructor(parts: FailureDetectorParts) {
    this.parts = parts;
    this.limit = new SilenceLimit(parts);
  }

  suspects(server: ServerId): boolean {
    return this.silenceOf(server)?.isSuspected ?? false;
  }

  /** See `Raft.quietTicks`. */
  get quietTicks(): number {
    let longest = 0;
    for (const silence of this.silences)
      if (this.isCounting(silence)) longest = Math.max(longest, silence.ticks);
    return Math.max(0, this.limit.ticks - longest - 1);
  }

  /** Call this after the consensus core has received a message from `server`. */
  noteMessage(server: ServerId): void {
    if (!this.parts.suspectsEarly) return;
    const nowMs = this.parts.clock.nowMs();
    const { term } = this.parts.raft;
    const silence = this.silenceOf(server);
    if (silence === undefined) {
      if (!this.expectsMessages(server)) return;
      this.silences.push({ server, sinceMs: nowMs, contactMs: nowMs, term, ticks: 0, isSuspected: false });
      this.limit.noteContact(nowMs);
      return;
    }
    this.learnFromGap(silence, nowMs);
    silence.sinceMs = nowMs;
    silence.term = term;
    silence.ticks = 0;
    silence.isSuspected = false;
  }

  /** Counts one tick during which this process was not stalled. */
  tick(): void {
    for (const silence of this.silences) {
      if (!this.isCounting(silence)) continue;
      silence.ticks += 1;
      if (silence.ticks < this.limit.ticks) continue;
      debug("server %d is suspected after %d ms of silence", silence.server, silence.ticks * TICK_MS);
      silence.isSuspected = true;
      this.parts.raft.suspectLeader(silence.server);
    }
  }

  /**
   * Updates the limit, and stops watching members whose silence has a known reason.
   * @param roundTripMs  the round-trip time to the most distant voter
   */
  poll(roundTripMs: number): void {
    const { clock, peers, electionTimeoutMs } = this.parts;
    const nowMs = clock.nowMs();
    this.limit.update(roundTripMs, nowMs);
    this.silences = this.silences.filter(({ server, sinceMs, isSuspected }) => {
      // Keep watching a suspected member for an election timeout, even if it no longer leads. A late message would show
      // that the suspicion was false.
      const mayProveFalse = isSuspected && nowMs - sinceMs < electionTimeoutMs;
      return peers.isReachable(server) && (this.expectsMessages(server) || mayProveFalse);
    });
  }

  /**
   * Learns from the whole time since a member's last message, including stalls of this process. If this machine is
   * overloaded, the other servers may be too.
   */
  private learnFromGap(silence: Silence, nowMs: number): void {
    const { raft, electionTimeoutMs } = this.parts;
    const gapMs = nowMs - silence.sinceMs;
    const isSettled = nowMs - silence.contactMs >= SETTLING_TIMEOUTS * electionTimeoutMs;
    const causedElection = raft.term !== silence.term && this.limit.canCauseSuspicion(gapMs);
    // A gap of an election timeout or more was a real outage, and must not delay the detection of the next one.
    if (gapMs >= electionTimeoutMs) silence.contactMs = nowMs;
    else if (isSettled || causedElection) this.limit.addGap(gapMs, nowMs);
  }

  private silenceOf(server: ServerId): Silence | undefined {
    return this.silences.find((silence) => silence.server === server);
  }

  private isCounting({ server, isSuspected }: Silence): boolean {
    return !isSuspected && this.expectsMessages(server);
  }

  /** Whether heartbeats, or responses to heartbeats, should arrive from `server`. */
  private expectsMessages(server: ServerId): boolean {
    const { role, leader } = this.parts.raft;
    return role === "leader" || leader === server;
  }
}
