import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";

/** The time of day at which every run starts. */
const EPOCH_MS = Date.UTC(2030, 0, 1);

let nowMs = 0;
/** The pending timers, in the order in which they were set. */
const pending = new Set<VirtualTimer>();
/** No timer is due before this time. */
let earliestMs = Number.POSITIVE_INFINITY;

/** The part of Node's `Timeout` that the store uses. */
class VirtualTimer {
  dueMs = 0;
  private readonly callback: () => void;
  private readonly delayMs: number;
  private readonly repeats: boolean;

  constructor(callback: () => void, delayMs: number, repeats: boolean) {
    this.callback = callback;
    this.delayMs = Math.max(delayMs, 1);
    this.repeats = repeats;
    this.refresh();
  }

  refresh(): this {
    this.dueMs = nowMs + this.delayMs;
    earliestMs = Math.min(earliestMs, this.dueMs);
    pending.add(this);
    return this;
  }

  fire(): void {
    if (this.repeats) this.refresh();
    else pending.delete(this);
    this.callback();
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}

/** Replaces the clocks and timers of this process. From now on, time passes only in `advanceTime`. */
export function useVirtualTime(): void {
  const setter =
    (repeats: boolean) =>
    (callback: (...args: unknown[]) => void, delayMs = 1, ...args: unknown[]) =>
      new VirtualTimer(() => callback(...args), delayMs, repeats);
  const clear = (timer: VirtualTimer): void => void pending.delete(timer);
  Object.assign(globalThis, {
    setTimeout: setter(false),
    setInterval: setter(true),
    clearTimeout: clear,
    clearInterval: clear,
  });
  Object.assign(timers, {
    setTimeout: (delayMs: number) => new Promise((resolve) => setTimeout(resolve, delayMs)),
  });
  syncBuiltinESMExports();
  performance.now = () => nowMs;
  Date.now = () => EPOCH_MS + Math.floor(nowMs);
}

/** Moves the clocks forward, and runs the timers that are then due. */
export function advanceTime(stepMs: number): void {
  nowMs += stepMs;
  if (nowMs < earliestMs) return;
  // Unoptimised `for…of` allocates for each element, which would be charged to a build with more timers.
  pending.forEach(fireIfDue);
  earliestMs = Number.POSITIVE_INFINITY;
  pending.forEach(noteIfEarliest);
}

function fireIfDue(timer: VirtualTimer): void {
  if (timer.dueMs <= nowMs) timer.fire();
}

function noteIfEarliest({ dueMs }: VirtualTimer): void {
  if (dueMs < earliestMs) earliestMs = dueMs;
}
