import { SYNC_WAIT_TIMEOUTS } from "./config.ts";
import type { LogIndex } from "./types.ts";

/** Entries on their way to a follower, as one message. */
interface Inflight {
  readonly lastIndex: LogIndex;
  readonly bytes: number;
}

export interface InflightLimits {
  readonly inflightMessagesLimit: number;
  readonly inflightBytesLimit: number;
}

/**
 * What a leader knows of one follower's log, and how it sends entries there.
 *
 * `probe`: where the logs diverge is not known. One message at a time; each answer moves `nextIndex`. A
 * follower starts in this state, and returns to it when a message is refused or lost.
 *
 * `replicate`: the logs match at `matchIndex`. Messages follow each other without waiting for answers, up to
 * the window's limits; `nextIndex` runs ahead of `matchIndex` by what is on its way.
 *
 * `stranded`: the follower needs entries that this log has discarded. Heartbeats tell it so, and it fetches a
 * snapshot; its `matchIndex` then grows.
 *
 *     probe ──success──▶ replicate ──refused, lost──▶ probe
 *       └──nextIndex discarded──▶ stranded ──matchIndex grows──▶ probe
 */
export class Progress {
  matchIndex: LogIndex = 0;
  nextIndex: LogIndex;
  state: "probe" | "replicate" | "stranded" = "probe";
  /** Whether the follower is a voter. */
  votes: boolean;
  /** Whether the follower has responded since the last quorum check. */
  private recentlyActive = true;
  /**
   * For how many more quorum checks the first response is awaited. A follower cannot respond to a new leader until it has
   * synced the term. It is 0 once a request has been answered or has failed.
   */
  private firstResponseChecks: number = SYNC_WAIT_TIMEOUTS;
  /** The highest heartbeat round that was answered. */
  ackedRound = 0;
  /** The commit index that was sent last. */
  sentCommitIndex: LogIndex = 0;
  /**
   * In `probe`, what the next message waits for: the answer to the last one, or any answer if that was lost.
   */
  private awaits: "nothing" | "answer" | "signOfLife" = "nothing";
  private readonly inflights: Inflight[] = [];
  private inflightBytes = 0;
  /** Whether a tick has passed since the last message to this follower, after which entries are no longer held back. */
  private hasWaited = false;
  private readonly limits: InflightLimits;

  constructor(nextIndex: LogIndex, votes: boolean, limits: InflightLimits) {
    this.nextIndex = nextIndex;
    this.votes = votes;
    this.limits = limits;
  }

  /** True when a message with entries may leave now. */
  get maySend(): boolean {
    if (this.state === "probe") return this.awaits === "nothing";
    if (this.state === "stranded") return false;
    return (
      this.inflights.length < this.limits.inflightMessagesLimit &&
      this.inflightBytes < this.limits.inflightBytesLimit
    );
  }

  /** Whether the follower can probably catch up: it needs no snapshot, and has responded since any lost message. */
  get isWithinReach(): boolean {
    return this.state !== "stranded" && this.awaits !== "signOfLife";
  }

  get isIdle(): boolean {
    return this.state === "replicate" && this.inflights.length === 0;
  }

  /**
   * True while new entries should be batched: earlier ones are in flight and not yet on the leader's disk.
   * The follower is writing those too, and could not start on more. This gives one message per disk write,
   * which halves the messages under load. If the leader's disk is slower, entries wait at most one tick.
   */
  isGathering(durableIndex: LogIndex): boolean {
    const isUnderWay = this.inflights.length > 0;
    return isUnderWay && !this.hasWaited && durableIndex + 1 < this.nextIndex;
  }

  /** Returns whether the follower counts as active in a quorum check, and begins the next period. */
  checkActivity(): boolean {
    const isActive = this.recentlyActive || this.firstResponseChecks > 0;
    this.recentlyActive = false;
    this.firstResponseChecks = Math.max(0, this.firstResponseChecks - 1);
    return isActive;
  }

  tick(): void {
    this.hasWaited = true;
  }

  /** Records that a message with the entries up to `lastIndex`, of `bytes` in total, was sent to the follower. */
  sent(lastIndex: LogIndex, bytes: number): void {
    if (this.state === "probe") {
      this.awaits = "answer";
      return;
    }
    this.nextIndex = lastIndex + 1;
    this.hasWaited = false;
    this.inflights.push({ lastIndex, bytes });
    this.inflightBytes += bytes;
  }

  /** Records that the follower has the log on disk up to `matchIndex`. Returns whether its match index advanced. */
  acknowledged(matchIndex: LogIndex): boolean {
    while (this.inflights.length > 0 && this.inflights[0]!.lastIndex <= matchIndex) {
      this.inflightBytes -= this.inflights.shift()!.bytes;
    }
    const isNews = matchIndex > this.matchIndex;
    if (isNews) this.matchIndex = matchIndex;
    this.nextIndex = Math.max(this.nextIndex, this.matchIndex + 1);
    return isNews;
  }

  /**
   * Lowers the match index, because the follower's disk has lost the end of the log. This violates Raft's assumptions
   * and may have lost the only copy of an entry, but the leader still resends what it has.
   */
  forgets(matchIndex: LogIndex): void {
    this.matchIndex = Math.min(this.matchIndex, matchIndex);
  }

  /** Starts pipelining entries, now that the logs are known to match at `matchIndex`. */
  becomeReplicate(): void {
    this.state = "replicate";
    this.clearInflights();
    this.nextIndex = this.matchIndex + 1;
  }

  /** Starts searching for where the logs diverge, beginning before `nextIndex`. */
  becomeProbe(nextIndex: LogIndex): void {
    this.state = "probe";
    this.clearInflights();
    this.nextIndex = Math.max(nextIndex, this.matchIndex + 1);
  }

  /**
   * Some messages in flight were lost. Once the follower answers again, sending resumes after its last known
   * entry, or repeats the probe if that is unknown.
   */
  lost(): void {
    this.firstResponseChecks = 0;
    if (this.state === "replicate") this.becomeProbe(this.matchIndex + 1);
    this.awaits = "signOfLife";
  }

  becomeStranded(): void {
    this.state = "stranded";
    this.clearInflights();
  }

  /** Records a response from the follower. Probing resumes if it was paused after a lost message. */
  heardFrom(): void {
    this.firstResponseChecks = 0;
    this.recentlyActive = true;
    if (this.awaits === "signOfLife") this.awaits = "nothing";
  }

  private clearInflights(): void {
    this.inflights.length = 0;
    this.inflightBytes = 0;
    this.awaits = "nothing";
  }
}
