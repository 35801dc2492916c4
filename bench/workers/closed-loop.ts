import { createHistogram } from "node:perf_hooks";

const NANOSECONDS_PER_MS = 1e6;

/** Lets each client make one call at a time while `goesOn` returns true. Returns the calls' number and p99 latency. */
export async function runClosedLoop(
  clients: number,
  goesOn: () => boolean,
  operation: (client: number) => Promise<void>,
): Promise<{ operations: number; p99Ms: number }> {
  const latencies = createHistogram();
  const runClient = async (client: number): Promise<void> => {
    while (goesOn()) {
      const startedMs = performance.now();
      await operation(client);
      // A histogram accepts only positive integers.
      latencies.record(Math.floor((performance.now() - startedMs) * NANOSECONDS_PER_MS) + 1);
    }
  };
  await Promise.all(Array.from({ length: clients }, (_, client) => runClient(client)));
  return { operations: latencies.count, p99Ms: latencies.percentile(99) / NANOSECONDS_PER_MS };
}
