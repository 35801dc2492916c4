/**
 * Lets V8's heap triple between full collections. A server's heap is small and the buffers that pass through it are
 * many, so V8 would collect every second under load, which costs a twentieth of the processor time (ADR 6).
 *
 * Call this after startup: once a V8 flag has changed, Node has to compile each of its own modules that it loads.
 */
export async function allowHeapGrowth(): Promise<void> {
  if (process.execArgv.some((flag) => /^--heap.growing.percent/.test(flag))) return;
  const { setFlagsFromString } = await import("node:v8");
  setFlagsFromString("--heap-growing-percent=200");
}
