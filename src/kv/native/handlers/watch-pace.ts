import type { Clock } from "../../platform/ports.ts";
import { THIS_SERVER } from "../../protocol/handlers.ts";
import { RoundRobinQueue } from "../../protocol/model/round-robin-queue.ts";

/** The maximum number of watch responses in one turn of the event loop. */
const ANSWERS_PER_TURN = 10;
/** For each millisecond that answers to watchers take, this many are left to other work. */
const PAUSE_FACTOR = 9;

/**
 * Limits the rate of watch responses. Clients that watch busy keys call again as soon as they get an answer. Many such
 * clients would starve all other work, so watchers get only a share of the time. The busier the server, the more
 * changes each answer holds.
 */
export class WatchPace {
  private readonly clock: Clock;
  private readonly waiting = new RoundRobinQueue<string, () => void>();
  /** The number of responses sent in this turn of the event loop. */
  private answers = 0;
  private isResting = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Resolves when a watch response may be sent, which is usually at once. Waiting callers are served round-robin. */
  turn(caller: string): Promise<void> {
    // The server's own watches are not throttled. The audit log uses them to find the keys of writes, and must keep up.
    if (caller === THIS_SERVER) return Promise.resolve();
    return new Promise((resolve) => {
      this.waiting.add(caller, resolve);
      this.resume();
    });
  }

  private resume(): void {
    while (!this.isResting && this.answers < ANSWERS_PER_TURN && !this.waiting.isEmpty) {
      if (this.answers === 0) this.measure();
      this.answers += 1;
      this.waiting.take()();
    }
  }

  /** Measures how long this turn's responses take to send, and then pauses responses for a multiple of that time. */
  private measure(): void {
    const { clock } = this;
    const beganMs = clock.nowMs();
    clock.endOfTurn(() => {
      this.answers = 0;
      this.isResting = true;
      clock.after(PAUSE_FACTOR * (clock.nowMs() - beganMs), () => {
        this.isResting = false;
        this.resume();
      });
    });
  }
}
