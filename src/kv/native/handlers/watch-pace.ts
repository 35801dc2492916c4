import { RoundRobinQueue } from "../../../base/round-robin-queue.ts";
import type { Clock } from "../../platform/ports.ts";
import { sleep } from "../../platform/sleep.ts";
import { THIS_SERVER } from "../../protocol/handlers.ts";
import {
  WATCH_BURST_MS,
  WATCH_GATHER_MAX_MS,
  WATCH_GATHER_MS,
  WATCH_STREAM_BURST_MS,
  WATCH_TIME_SHARE,
} from "../policy.ts";

/** The maximum number of small watch responses in one turn of the event loop. */
const ANSWERS_PER_TURN = 100;
/** A response whose changes exceed this size, or whose size is unknown, counts as several small responses. */
const SMALL_BYTES = 4_096;
const LARGE_ANSWER_WEIGHT = 10;
/** The most time that one turn is charged. A longer turn includes a pause of the process, which no watcher caused. */
const CHARGED_MS_MAX = 100;

/**
 * Limits the rate of watch responses. Clients that watch busy keys call again as soon as they get an answer. Many such
 * clients would starve all other work, so watchers get only a share of the time. The busier the server, the more
 * changes each answer holds.
 *
 * Unused time is saved for occasional changes. The watchers of busy keys gather changes instead of spending it, so
 * they do not make other watchers wait.
 */
export class WatchPace {
  private readonly clock: Clock;
  private readonly waiting = new RoundRobinQueue<string, () => void>();
  /** The weighted number of responses sent in this turn of the event loop. */
  private answers = 0;
  private isResting = false;
  /** The time that responses may still take without a pause, as of `creditedAtMs`. */
  private creditMs = WATCH_BURST_MS;
  private creditedAtMs: number;
  private gathering: Promise<void> | undefined;

  constructor(clock: Clock) {
    this.clock = clock;
    this.creditedAtMs = clock.nowMs();
  }

  /** Whether a poll that arrived at `arrivedMs` and already has changes must `gather` more of them. */
  mustGather(caller: string, arrivedMs: number): boolean {
    const nowMs = this.clock.nowMs();
    if (caller === THIS_SERVER || nowMs - arrivedMs >= WATCH_GATHER_MS) return false;
    return this.excessMs(nowMs) > 0;
  }

  /**
   * Resolves when watchers are within their share again, for all callers at once. Identical watches thus reach the same
   * revision, and share one search and one encoded response from then on.
   */
  gather(): Promise<void> {
    const recoveryMs = this.excessMs(this.clock.nowMs()) / WATCH_TIME_SHARE;
    const delayMs = Math.min(Math.max(recoveryMs, WATCH_GATHER_MS), WATCH_GATHER_MAX_MS);
    this.gathering ??= sleep(this.clock, delayMs).then(() => {
      this.gathering = undefined;
    });
    return this.gathering;
  }

  /**
   * Resolves when a watch response may be sent, which is usually at once. Waiting callers are served round-robin.
   * @param bytes  the size of the response's keys and values, if it is known
   */
  turn(caller: string, bytes: number = Number.POSITIVE_INFINITY): Promise<void> {
    // The server's own watches are not throttled. The audit log uses them to find the keys of writes, and must keep up.
    if (caller === THIS_SERVER) return Promise.resolve();
    return new Promise((resolve) => {
      this.waiting.add(caller, () => {
        this.answers += bytes <= SMALL_BYTES ? 1 : LARGE_ANSWER_WEIGHT;
        resolve();
      });
      this.resume();
    });
  }

  private resume(): void {
    while (!this.isResting && this.answers < ANSWERS_PER_TURN && !this.waiting.isEmpty) {
      if (this.answers === 0) this.measure();
      this.waiting.take()();
    }
  }

  /** Measures how long this turn's responses take to send, and then pauses responses if the credit is used up. */
  private measure(): void {
    const { clock } = this;
    const beganMs = clock.nowMs();
    this.creditMs = this.creditAt(beganMs);
    this.creditedAtMs = beganMs;
    clock.endOfTurn(() => {
      // Only a waiting poll has a known size, so a weight of 1 means that a write has woken a single watcher. That is
      // free, because it costs no more than the write's own response, and cannot happen more often.
      const tookMs = this.answers === 1 ? 0 : Math.min(clock.nowMs() - beganMs, CHARGED_MS_MAX);
      this.answers = 0;
      this.creditMs -= tookMs;
      const restMs = -this.creditMs / WATCH_TIME_SHARE - tookMs;
      if (restMs > 0) this.rest(restMs);
      else this.resume();
    });
  }

  private creditAt(nowMs: number): number {
    return Math.min(WATCH_BURST_MS, this.creditMs + WATCH_TIME_SHARE * (nowMs - this.creditedAtMs));
  }

  /** How much more of the saved time has been used than streams may use. */
  private excessMs(nowMs: number): number {
    return WATCH_BURST_MS - WATCH_STREAM_BURST_MS - this.creditAt(nowMs);
  }

  private rest(durationMs: number): void {
    this.isResting = true;
    this.clock.after(durationMs, () => {
      this.isResting = false;
      this.resume();
    });
  }
}
