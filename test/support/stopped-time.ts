const NEVER_MS = 0x7fff_ffff;

/**
 * While `use` runs, `performance.now()` and `setTimeout` go on only as far as `pass` says. Sockets work as ever, so a
 * test of a time limit does not depend on how fast the machine is. `until` keeps the real time.
 */
export async function withStoppedTime(use: (pass: (ms: number) => void) => Promise<void>): Promise<void> {
  const real = { setTimeout, clearTimeout };
  const { now } = performance;
  const timers = new Map<NodeJS.Timeout, { readonly dueMs: number; readonly callback: () => void }>();
  // A whole number, so that sums are exact.
  let nowMs = Math.ceil(performance.now());
  const set = (callback: () => void, ms: number): NodeJS.Timeout => {
    const timer = real.setTimeout(callback, NEVER_MS);
    timers.set(timer, { dueMs: nowMs + ms, callback });
    return timer;
  };
  const clear = (timer: NodeJS.Timeout): void => {
    timers.delete(timer);
    real.clearTimeout(timer);
  };
  const pass = (ms: number): void => {
    nowMs += ms;
    for (const [timer, { dueMs, callback }] of timers) {
      if (dueMs > nowMs) continue;
      clear(timer);
      callback();
    }
  };
  performance.now = () => nowMs;
  Object.assign(globalThis, { setTimeout: set, clearTimeout: clear });
  try {
    await use(pass);
  } finally {
    performance.now = now;
    Object.assign(globalThis, real);
    for (const timer of timers.keys()) clear(timer);
  }
}
