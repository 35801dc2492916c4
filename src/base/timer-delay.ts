/** The longest delay that Node's timers support. A timer with a longer delay fires immediately. */
export const TIMER_MAX_MS = 0x7fff_ffff;

/** Clamps a delay, which may be negative or infinite, to the range that Node accepts without a warning (up to 24 days). */
export function timerDelay(ms: number): number {
  return Math.min(Math.max(ms, 0), TIMER_MAX_MS);
}
