// Preloaded into each Node.js client of the soak test. V8 can postpone a full collection for longer than the run lasts,
// and the uncollected garbage would look like a leak. The process needs --expose-gc.
const INTERVAL_MS = 10_000;

setInterval(globalThis.gc, INTERVAL_MS).unref();
