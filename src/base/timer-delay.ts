/** The longest delay that Node's timers support. A timer with a longer delay fires immediately. */
export const TIMER_MAX_MS = 0x7fff_ffff;

/** Clamps a delay, which may be infinite, to the maximum that Node's timers support (about 24 days). */
export function timerDelay(ms: number): number {
  return Math.min(ms, TIMER_MAX_MS);
}
