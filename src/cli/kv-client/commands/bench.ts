import type { KvServerReport } from "../../../kv/client/keys/results.ts";
import { KvRole } from "../../../kv/gen/kv.ts";
import { CommandEnd, CommandFailure, EXIT_INTERRUPTED, ExitCode } from "../../exit-codes.ts";
import { Load, type LoadOperation, type LoadPlan } from "../bench/load.ts";
import { deleteKeys, requireUnusedKeys } from "../bench/own-keys.ts";
import type { CommandContext } from "../command-context.ts";
import type { Output } from "../command-io.ts";
import { render } from "../output/output-format.ts";

export interface BenchOptions extends Omit<LoadPlan, "operation"> {
  /** The number of connections. Default: one for each server. */
  readonly connections?: number;
  /** All connections go to the leader, instead of to all servers in turn. */
  readonly targetLeader?: boolean;
  readonly keep?: boolean;
  readonly overwrite?: boolean;
}

const PROGRESS_INTERVAL_MS = 1_000;

export async function bench(
  context: CommandContext,
  operation: LoadOperation,
  options: BenchOptions,
): Promise<void> {
  const { io } = context;
  const { keep = false, overwrite = false } = options;
  if (operation !== "put" && (keep || overwrite))
    throw new CommandFailure(ExitCode.USAGE, "--keep and --overwrite apply only to bench put");
  const servers = options.targetLeader === true ? await leaderFirst(context) : context.options.server;
  const connections = Math.min(options.connections ?? context.options.server.length, options.clients);
  const clients = Array.from({ length: connections }, (_, connection) =>
    context.connect(options.targetLeader === true ? servers : rotated(servers, connection)),
  );
  const plan: LoadPlan = { ...options, operation };
  const needsUnusedKeys = operation === "put" && !overwrite;
  if (needsUnusedKeys) await requireUnusedKeys(clients[0]!, plan);
  const load = new Load(plan, clients);
  const progress = setInterval(
    () => void io.stderr.write(progressLine(load, plan, io.stderr)),
    PROGRESS_INTERVAL_MS,
  );
  const running = load.run();
  let isInterrupted: boolean;
  try {
    isInterrupted = (await io.orInterrupted(running.then(() => "done"))) === undefined;
    load.stop();
    await running;
  } finally {
    clearInterval(progress);
  }
  if (io.stderr.isTerminal) await io.stderr.write("\r\x1b[K");
  await io.stdout.write(await report(context, plan, connections, load));
  if (needsUnusedKeys && !keep) await deleteKeys(clients[0]!, plan);
  if (isInterrupted) throw new CommandEnd(EXIT_INTERRUPTED);
  if (load.misses > 0) await context.note(missesText(load));
  if (load.errors > 0) {
    const stopped = load.finished < plan.total ? `, and stopped after ${load.finished} of ${plan.total}` : "";
    const problem = `${load.errors} calls failed${stopped}; the last error was: ${load.problem?.message}`;
    throw new CommandFailure(ExitCode.UNAVAILABLE, problem);
  }
}

function report(context: CommandContext, plan: LoadPlan, connections: number, load: Load): Promise<string> {
  const { latencies } = load;
  const p50Ms = latencies.quantileMs(0.5);
  const p90Ms = latencies.quantileMs(0.9);
  const p99Ms = latencies.quantileMs(0.99);
  const opsPerSecond = Math.round(load.opsPerSecond);
  const errors = load.errors > 0 ? `, ${load.errors} errors` : "";
  const times = `p50 ${msText(p50Ms)}, p99 ${msText(p99Ms)}`;
  return render(context.options.output, {
    simple: () => `${plan.operation} ${plan.clients} clients: ${opsPerSecond} ops/s, ${times}${errors}\n`,
    json: () => ({
      operation: plan.operation,
      clients: plan.clients,
      connections,
      total: plan.total,
      valueSize: plan.valueSize,
      keySpace: plan.keySpace,
      completed: latencies.count,
      errors: load.errors,
      notFound: load.misses,
      seconds: rounded(load.seconds),
      opsPerSecond,
      p50Ms: rounded(p50Ms),
      p90Ms: rounded(p90Ms),
      p99Ms: rounded(p99Ms),
      maxMs: rounded(latencies.maxMs),
    }),
    table: () => ({
      titles: ["OPERATION", ">CLIENTS", ">OPS/S", ">P50", ">P90", ">P99", ">MAX", ">ERRORS"],
      rows: [
        [
          plan.operation,
          String(plan.clients),
          String(opsPerSecond),
          ...[p50Ms, p90Ms, p99Ms, latencies.maxMs].map(msText),
          String(load.errors),
        ],
      ],
    }),
  });
}

function progressLine(load: Load, plan: LoadPlan, stderr: Output): string {
  const percent = ((100 * load.finished) / plan.total).toFixed(0);
  const errors = load.errors > 0 ? `, ${load.errors} errors` : "";
  const text = `${plan.operation}: ${percent} %, ${Math.round(load.opsPerSecond)} ops/s${errors}`;
  return stderr.isTerminal ? `\r\x1b[K${text}` : `${text}\n`;
}

function missesText(load: Load): string {
  return `${load.misses} of ${load.finished} keys did not exist; kv_client bench put --keep writes them`;
}

/** Returns the servers' addresses with the leader's first, even if the user did not name the leader. */
async function leaderFirst(context: CommandContext): Promise<string[]> {
  const reports = await context.connect().status();
  const leader = leaderAddress(reports);
  if (leader === undefined) {
    throw new CommandFailure(
      ExitCode.UNAVAILABLE,
      "no server knows of a leader; run kv_client status for details",
    );
  }
  return [leader, ...context.options.server.filter((address) => address !== leader)];
}

function leaderAddress(reports: readonly KvServerReport[]): string | undefined {
  const up = reports.filter((report) => report.up);
  const leading = up.filter(({ status }) => status.role === KvRole.KV_LEADER);
  // Choose the leader with the highest term, because a partitioned former leader may still report itself as leader.
  const latest = leading.sort((a, b) => b.header.term - a.header.term)[0];
  if (latest !== undefined) return latest.address;
  // The leader did not report itself, so look up its address in the other servers' member lists.
  const members = up.flatMap(({ status }) => status.members.filter(({ server }) => server === status.leader));
  return members[0]?.address;
}

function rotated(servers: readonly string[], by: number): string[] {
  const first = by % servers.length;
  return [...servers.slice(first), ...servers.slice(0, first)];
}

function rounded(value: number): number {
  return Math.round(value * 1000) / 1000;
}

function msText(ms: number): string {
  return `${ms < 1 ? ms.toFixed(2) : ms.toFixed(1)} ms`;
}
