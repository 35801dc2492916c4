import type { Clock } from "../../platform/ports.ts";
import { PARTIAL_RESULT_MS, PARTIAL_RESULT_SHARE } from "../policy.ts";
import type { ColdReads } from "../store/cold/cold-reads.ts";
import type { Reader } from "../store/cold/disk-queue.ts";

/** Work that can be done in steps, with other work in between. */
export interface Search {
  readonly isDone: boolean;
  /** Whether the search can end early, with a result from which another call can continue. */
  readonly hasPartialResult?: boolean;
  /** Whether the time that it waits for the disk is added to its timeout. */
  readonly outlastsDiskWaits?: boolean;
  /**
   * Continues the search over at most `keys` more keys, and returns the number of keys visited. If `RecordsNeeded`
   * interrupts it, the next call must continue with the same read.
   */
  advance(keys: number): number;
}

/** The size of each step and the pause between steps. Simulations use a different pace. */
export interface SearchPace {
  /** How many keys all searches together look at in one turn of the event loop. */
  readonly keysPerTurn: number;
  readonly nextTurn: (callback: () => void, clock: Clock) => void;
}

/** So many keys take about one connection's time slice. */
export const SEARCH_PACE: SearchPace = {
  keysPerTurn: 2_000,
  nextTurn: (callback, clock) => clock.endOfTurn(callback),
};

/** The number of slices into which a turn's budget of keys is divided. A search advances one slice at a time. */
const SLICES = 10;
/** The fixed cost of advancing a search, as a fraction of a slice. */
const OVERHEAD_SHARE = 0.02;

interface Waiting {
  readonly search: Search;
  readonly reader: Reader;
  readonly partialResultAtMs: number;
  deadlineMs: number;
  readonly settle: (isDone: boolean) => void;
  readonly fail: (error: unknown) => void;
}

/**
 * Runs searches at past revisions, which may have to visit any number of keys. They advance a slice at a
 * time, so that even many at once do not block the server's other work.
 */
export class Searches {
  private readonly cold: ColdReads;
  private readonly clock: Clock;
  private readonly timeoutMs: number;
  private readonly pace: SearchPace;
  private waiting: Waiting[] = [];
  /** How many more keys may be visited in this turn of the event loop. */
  private keysLeft: number;

  constructor(cold: ColdReads, clock: Clock, timeoutMs: number, pace: SearchPace = SEARCH_PACE) {
    this.cold = cold;
    this.clock = clock;
    this.timeoutMs = timeoutMs;
    this.pace = pace;
    this.keysLeft = pace.keysPerTurn;
  }

  /** Resolves with true when the search is done, with false when it takes too long; rejects if it throws. */
  complete(search: Search, reader: Reader): Promise<boolean> {
    return new Promise((settle, fail) => {
      const nowMs = this.clock.nowMs();
      const partialResultAtMs = nowMs + Math.min(PARTIAL_RESULT_MS, this.timeoutMs * PARTIAL_RESULT_SHARE);
      this.waiting.push({
        search,
        reader,
        settle,
        fail,
        partialResultAtMs,
        deadlineMs: nowMs + this.timeoutMs,
      });
      this.work();
    });
  }

  private work(): void {
    const { keysPerTurn, nextTurn } = this.pace;
    const sliceKeys = Math.ceil(keysPerTurn / SLICES);
    const isFresh = this.keysLeft === keysPerTurn;
    while (this.keysLeft > 0 && this.waiting.length > 0) {
      const first = this.waiting.shift()!;
      try {
        this.keysLeft -= OVERHEAD_SHARE * sliceKeys;
        const keys = this.advance(first, sliceKeys);
        if (keys instanceof Promise) keys.then(() => this.work(), first.fail);
        else this.keysLeft -= keys;
      } catch (error) {
        first.fail(error);
      }
    }
    if (isFresh && this.keysLeft < keysPerTurn) nextTurn(() => this.resume(), this.clock);
  }

  /** Runs one slice of a search, and then ends it or queues it again. Returns the number of keys visited. */
  private advance(waiting: Waiting, sliceKeys: number): number | Promise<number> {
    const { search, reader, partialResultAtMs, deadlineMs, settle } = waiting;
    const startedMs = this.clock.nowMs();
    let keys: number | undefined;
    return this.cold.read(reader, () => {
      if (search.outlastsDiskWaits) waiting.deadlineMs = deadlineMs + this.clock.nowMs() - startedMs;
      keys ??= search.advance(sliceKeys);
      const nowMs = this.clock.nowMs();
      if (search.isDone) settle(true);
      else if (nowMs >= waiting.deadlineMs || (nowMs >= partialResultAtMs && search.hasPartialResult))
        settle(false);
      else this.waiting.push(waiting);
      return keys;
    });
  }

  private resume(): void {
    this.keysLeft = this.pace.keysPerTurn;
    const nowMs = this.clock.nowMs();
    for (const { deadlineMs, settle } of this.waiting) if (deadlineMs <= nowMs) settle(false);
    this.waiting = this.waiting.filter(({ deadlineMs }) => deadlineMs > nowMs);
    this.work();
  }
}
