import type { Clock } from "../../../src/kv/platform/ports.ts";

interface Timer {
  readonly atMs: number;
  /** Timers of the same moment go off in the order in which they were set. */
  readonly order: number;
  /** null: taken back. */
  callback: (() => void) | null;
}

/** So many things in one moment are a loop without end. */
const MOMENT_STEPS_LIMIT = 1_000_000;
const EVENT_LOOP_STEPS = 1_000;

/**
 * Time that stands still until it is told to go on. Everything that happens in a simulation is a timer of this
 * clock, so the same seed gives the same run; after each, all promises that it settled are followed to their end.
 */
export class SimulatedClock {
  /** Things that have happened. */
  steps = 0;
  /** Told of each, before it happens, by its number. */
  onStep: (order: number) => void = () => {};
  /** For so long all machines have stood still. */
  stoodMs = 0;
  private stepsOfMoment = 0;
  private elapsedMs = 0;
  private nextOrder = 0;
  private readonly timers = new TimerHeap();

  get nowMs(): number {
    return this.elapsedMs;
  }

  /**
   * All machines stand still for `durationMs`, as those that are suspended together, and then go on where they were; only their
   * clocks have gone further. So hours can pass without anything to be simulated.
   */
  standStill(durationMs: number): void {
    this.stoodMs += durationMs;
  }

  /** Calls `callback` once, `delayMs` from now. Returns a function that takes it back. */
  after(delayMs: number, callback: () => void): () => void {
    const timer: Timer = {
      atMs: this.elapsedMs + Math.max(0, delayMs),
      order: this.nextOrder++,
      callback,
    };
    this.timers.push(timer);
    return () => {
      timer.callback = null;
    };
  }

  /** Lets `durationMs` pass, or less if `endsEarly` returns true before a step. */
  async advance(durationMs: number, endsEarly?: () => boolean): Promise<void> {
    const untilMs = this.elapsedMs + durationMs;
    await followPromises();
    while (this.timers.firstMs <= untilMs) {
      if (endsEarly?.()) return;
      await this.step();
    }
    this.elapsedMs = untilMs;
  }

  /**
   * Lets time pass until `condition` holds, which is looked at after each thing that happens.
   * @throws Error when it does not within `limitMs`
   */
  async until(condition: () => boolean, limitMs: number, what: string): Promise<void> {
    const untilMs = this.elapsedMs + limitMs;
    await followPromises();
    while (!condition()) {
      if (this.timers.firstMs > untilMs) throw new Error(`waited ${limitMs} ms in vain until ${what}`);
      await this.step();
    }
  }

  /** Lets time pass until `promise` is settled, and returns what it came to. */
  async complete<T>(promise: Promise<T>, limitMs: number, what: string): Promise<T> {
    let isSettled = false;
    const settled = (): void => {
      isSettled = true;
    };
    promise.then(settled, settled);
    await this.until(() => isSettled, limitMs, what);
    return promise;
  }

  private async step(): Promise<void> {
    const timer = this.timers.pop();
    if (timer.callback === null) return;
    this.countStep(timer.atMs);
    this.elapsedMs = timer.atMs;
    this.onStep(timer.order);
    timer.callback();
    await (this.steps % EVENT_LOOP_STEPS === 0 ? turnEventLoop() : followPromises());
  }

  private countStep(atMs: number): void {
    this.steps += 1;
    this.stepsOfMoment = atMs === this.elapsedMs ? this.stepsOfMoment + 1 : 0;
    if (this.stepsOfMoment > MOMENT_STEPS_LIMIT)
      throw new Error(`time stands still: something is done again and again at ${atMs} ms`);
  }
}

/** The clock as one process sees it: it began at a moment of its own, and ends with the process. */
export class ProcessClock implements Clock {
  private readonly clock: SimulatedClock;
  private readonly speed: number;
  private readonly startMs: number;
  private readonly stoodBeforeMs: number;
  private isAlive = true;
  /** For so long the machine has slept: `nowMs` has not noticed. */
  sleptMs = 0;
  /** Its monotonic clock stands still with the machine, as Linux has it; the time of day does not. */
  sleepsSoundly = false;

  /**
   * @param startMs  what this clock shows now
   * @param speed  how fast it goes; 1 is right
   */
  constructor(clock: SimulatedClock, startMs: number, speed: number = 1) {
    this.clock = clock;
    this.speed = speed;
    this.startMs = startMs - clock.nowMs * speed;
    this.stoodBeforeMs = clock.stoodMs;
  }

  get hasEnded(): boolean {
    return !this.isAlive;
  }

  nowMs(): number {
    return this.startMs + this.clock.nowMs * this.speed + (this.sleepsSoundly ? 0 : this.stoodMs);
  }

  timeOfDayMs(): number {
    return this.nowMs() + this.sleptMs + (this.sleepsSoundly ? this.stoodMs : 0);
  }

  private get stoodMs(): number {
    return this.clock.stoodMs - this.stoodBeforeMs;
  }

  after(delayMs: number, callback: () => void): () => void {
    return this.clock.after(delayMs / this.speed, () => this.enter(callback));
  }

  endOfTurn(callback: () => void): void {
    this.after(0, callback);
  }

  /** Something happens to the process, if it is still there. */
  enter(callback: () => void): void {
    if (this.isAlive) callback();
  }

  /** The process is gone: none of its timers goes off any more. */
  end(): void {
    this.isAlive = false;
  }
}

/**
 * Resolves when there is no promise left to be followed: what a microtask hands to `nextTick` runs behind all microtasks.
 * A real turn of the event loop would do as well, at four times the price.
 */
function followPromises(): Promise<void> {
  return new Promise((resolve) => {
    queueMicrotask(() => process.nextTick(resolve));
  });
}

/** The event loop itself must turn now and then: it tells of promises that were rejected with nobody there. */
function turnEventLoop(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}

/** A binary heap. */
class TimerHeap {
  private readonly heap: Timer[] = [];

  /** When the next timer goes off; Infinity when there is none. */
  get firstMs(): number {
    return this.heap[0]?.atMs ?? Number.POSITIVE_INFINITY;
  }

  push(timer: Timer): void {
    const { heap } = this;
    let at = heap.length;
    heap.push(timer);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!isBefore(timer, heap[parent]!)) break;
      heap[at] = heap[parent]!;
      at = parent;
    }
    heap[at] = timer;
  }

  /** There must be one. */
  pop(): Timer {
    const { heap } = this;
    const first = heap[0]!;
    const last = heap.pop()!;
    if (heap.length > 0) this.sink(last);
    return first;
  }

  private sink(timer: Timer): void {
    const { heap } = this;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child += 1;
      if (!isBefore(heap[child]!, timer)) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = timer;
  }
}

function isBefore(a: Timer, b: Timer): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
}
