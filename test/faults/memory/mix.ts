/** Runs several loads at once, and checks the essential calls while the loads hold their memory. */
import { availableParallelism, loadavg } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { Essentials } from "./essentials.ts";
import { type Action, LOADS, type LoadContext, type LoadName } from "./loads.ts";
import { runPool, timeLimit, waitAtMost } from "./pool.ts";

const CONNECTS_IN_FLIGHT = 32;
const CONNECT_LIMIT_MS = 40_000;
/** A server that is short of memory may admit no more clients. The burst then begins with those that it has. */
const CONNECT_STALL_MS = 5_000;
const PROGRESS_INTERVAL_MS = 250;
/** Stalled clients finish their part at once, but the server needs time to read it. */
const BURST_MIN_MS = 1_000;
const BURST_MAX_MS = 3_000;

export interface MixedLoad extends LoadContext {
  readonly name: LoadName;
  readonly count: number;
}

/**
 * Leaves the clients open, and returns a summary.
 * @param meanwhile  runs when the clients have connected, before their burst, and returns its own summary
 */
export async function runMix(
  loads: readonly MixedLoad[],
  essentials: Essentials,
  meanwhile?: () => Promise<string>,
): Promise<string> {
  const actions = await connectAll(loads);
  const notes = meanwhile === undefined ? [] : [await meanwhile()];
  const burst = Promise.allSettled(actions.map((action) => action()));
  const checkDuringBurst = sleep(BURST_MIN_MS).then(() => essentials.check());
  const [firstMs] = await Promise.all([checkDuringBurst, waitAtMost(BURST_MAX_MS, burst)]);
  const slowestMs = Math.max(firstMs, await essentials.check());
  const tallies = loads.map(({ name, server, tally }) => `${name} on ${server.name}: ${tally}`);
  return [...tallies, ...notes, `essential calls took ${Math.round(slowestMs)} ms`].join("; ");
}

/** Connects the clients for as long as the servers admit any, and returns their actions. */
async function connectAll(loads: readonly MixedLoad[]): Promise<Action[]> {
  const actions: Action[] = [];
  const isLate = timeLimit(CONNECT_LIMIT_MS);
  // On an overloaded machine, the first handshakes alone can take that long.
  const stallMs = CONNECT_STALL_MS * Math.max(1, loadavg()[0]! / availableParallelism() / 2);
  let isStalled = timeLimit(stallMs);
  let isOver = false;
  const connect = async (context: MixedLoad): Promise<void> => {
    const { name, count, clients, tally } = context;
    const load = await LOADS[name](context);
    if (load.trigger !== undefined) actions.push(load.trigger);
    const add = async (index: number): Promise<void> => {
      const action = await load.connect(index);
      if (action !== undefined) actions.push(action);
      isStalled = timeLimit(stallMs);
    };
    const shouldStop = (): boolean => isOver || clients.isClosed;
    await runPool({ count, concurrency: CONNECTS_IN_FLIGHT, shouldStop }, (index) =>
      tally.record("connected", add(index)),
    );
  };
  const connecting = Promise.all(loads.map(connect)).then(() => {
    isOver = true;
  });
  while (!isOver) {
    await waitAtMost(PROGRESS_INTERVAL_MS, connecting);
    isOver ||= isLate() || isStalled();
  }
  return actions;
}
