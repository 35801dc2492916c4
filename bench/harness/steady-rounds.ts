/** Measures the latency at a steady rate, in a way that a stall of the disk does not decide the result. */
import { buildLibrary, preloading } from "../../test/faults/torture/machine/preloaded.ts";
import { withoutStalls } from "./disk-probe.ts";
import type { PartContext } from "./part.ts";
import { percentile } from "./percentile.ts";
import { runProgram } from "./run-program.ts";
import { startWork, type WorkClient, type WorkFigures } from "./work.ts";
import { COLD_TIMES, roundsOf, runOn, type Side, shortened } from "./work-rounds.ts";
import type { Servers } from "./work-servers.ts";
import { type Workload, workOf } from "./workloads.ts";
import type { Workspace } from "./workspace.ts";

const TURN_TIMES = { warmUpMs: 20_000, measureMs: 5_000 };
/** A round has 20,000 calls, so that its p99.9 rests on more than a few. */
const TURNS_PER_ROUND = 4;

/** Keeps a cluster of each side running, and lets their clients take short turns. */
export async function runInTurns(context: PartContext, sides: readonly Side[], one: Workload): Promise<void> {
  const { workspace, quick, progress } = context;
  const work = quick ? shortened(workOf(one, TURN_TIMES)) : workOf(one, TURN_TIMES);
  const running = new Map<Side, { servers: Servers; client: WorkClient }>();
  const wrapper = delayingSyncs(workspace, one);
  for (const side of sides) {
    progress(`work, ${one.id}, warm-up: ${side.name}`);
    const servers = await workspace.wrapping(wrapper, side.start);
    running.set(side, {
      servers,
      client: await startWork(workspace, servers.client(work), work, servers.pids),
    });
  }
  await runProgram(workspace, "sync", []);
  for (const { round, order } of roundsOf(context, sides)) {
    progress(`work, ${one.id}, round ${round}`);
    const turns = new Map(sides.map((side) => [side, [] as WorkFigures[]]));
    for (let turn = 0; turn < (quick ? 1 : TURNS_PER_ROUND); turn++)
      for (const side of order) turns.get(side)!.push(await withoutStalls(running.get(side)!.client.measure));
    for (const side of sides) side.figures.get(one)!.push(combined(turns.get(side)!));
  }
  for (const { servers, client } of running.values()) {
    await client.finish();
    await servers.stop();
  }
}

/** Measures the first seconds of a new cluster in each round. */
export async function runFromStart(
  context: PartContext,
  sides: readonly Side[],
  one: Workload,
): Promise<void> {
  for (const { round, order } of roundsOf(context, sides))
    for (const side of order) {
      context.progress(`work, ${one.id}, round ${round}: ${side.name}`);
      const figures = await withoutStalls(async () => {
        await runProgram(context.workspace, "sync", []);
        const servers = await side.start();
        return runOn(context, servers, workOf(one, COLD_TIMES)).finally(servers.stop);
      });
      side.figures.get(one)!.push(figures);
    }
}

/**
 * Returns the command that delays a server's syncs. A preloaded library would not work for etcd, which uses no libc. Only
 * Sundial writes with O_DSYNC, and those writes need a library, because strace cannot tell them from others.
 */
function delayingSyncs(workspace: Workspace, { syncDelayMs }: Workload): string[] {
  if (syncDelayMs === undefined) return [];
  const library = buildLibrary(new URL("slow-writes.c", import.meta.url), workspace.directory);
  const calls = "fsync,fdatasync";
  const inject = `--inject=${calls}:delay_exit=${syncDelayMs}ms`;
  return [
    "strace",
    "--daemonize",
    "--follow-forks",
    "--seccomp-bpf",
    "--output=/dev/null",
    `--trace=${calls}`,
    inject,
    ...preloading({ library, variables: { SUNDIAL_SYNC_DELAY_MS: String(syncDelayMs) } }),
  ];
}

/** Returns the figures of equally long turns as those of one round. */
function combined(turns: readonly WorkFigures[]): WorkFigures {
  const sum = (figure: "operations" | "serversUs" | "clientUs" | "repeats"): number =>
    turns.reduce((total, turn) => total + turn[figure], 0);
  const calls = turns.flatMap((turn) => turn.calls);
  const latenciesMs = calls.map(({ finishedMs }) => finishedMs);
  return {
    ...turns.at(-1)!,
    operations: sum("operations"),
    p99Ms: percentile(latenciesMs, 99),
    serversUs: sum("serversUs") / turns.length,
    clientUs: sum("clientUs") / turns.length,
    calls,
    syncsMs: turns.flatMap((turn) => turn.syncsMs),
    repeats: sum("repeats"),
  };
}
