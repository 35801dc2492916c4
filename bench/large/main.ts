/**
 * Measures a store that is larger than its servers' memory, on a slow disk. See "large" in bench/README.md.
 *
 *     npm run bench -- large [SUBJECT…] [--only=PHASE,…] [--keep=DIRECTORY]
 */
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { describeMachine, diskReads, ownMemoryBytes } from "../harness/machine.ts";
import { runProgram } from "../harness/run-program.ts";
import { formatNumber } from "../harness/table.ts";
import { findTool } from "../harness/tool.ts";
import { buildWorkers } from "../harness/workers.ts";
import { closedAtExit, Workspace } from "../harness/workspace.ts";
import { otherBuild } from "../sundial/other-build.ts";
import { etcdSubject } from "./etcd-subject.ts";
import { type Measurement, measure } from "./measure.ts";
import { type Options, parseOptions } from "./options.ts";
import { PHASES, type Run, rest, secondsSince } from "./phases.ts";
import { type LoadedStore, MIB } from "./plan.ts";
import { formatMib, printHeadings, printResult, printRow } from "./report.ts";
import { cachedBytes, diskBytes, evict, loadStore, storeIn } from "./stored-data.ts";
import type { Subject } from "./subject.ts";
import { Summary } from "./summary.ts";
import { sundialSubject } from "./sundial-subject.ts";
import { requireThrottling, ThrottledWorkspace } from "./throttled-workspace.ts";
import { runTranscript } from "./transcript.ts";

const QUIET = rest("quiet", "an empty store");

/** The quiet latency comes from an empty store, because a large store checks its records for minutes after a start. */
async function measureQuiet(
  workspace: ThrottledWorkspace,
  subject: Subject,
  { timing }: Options,
): Promise<Measurement> {
  const cluster = await subject.start(workspace);
  const run: Run = { ...timing, workspace, cluster, store: { keys: 0, valueBytes: 0, revision: 0 } };
  // The first round warms up the servers.
  await measure(run, QUIET);
  const quiet = await measure(run, QUIET);
  await cluster.servers.stop();
  return quiet;
}

/** Puts loaded data directories into `target`. Kept data is copied, because the phases change it. */
async function provideData(
  tools: Workspace,
  subject: Subject,
  options: Options,
  target: string,
): Promise<LoadedStore> {
  const { keep, size, firstPort } = options;
  if (keep === undefined) {
    await loadStore(tools, subject, size, target);
  } else {
    const kept = join(keep, `${subject.system}-${size.keys}x${size.valueBytes}-port${firstPort}`);
    if (!existsSync(kept)) await loadStore(tools, subject, size, kept);
    await runProgram(tools, "cp", ["--archive", `${kept}/.`, target]);
  }
  await evict(tools, target);
  return storeIn(target);
}

/** Shows that the cached part of the first server's files counts towards its memory limit. */
async function describeMemory({ workspace, cluster: { servers } }: Run): Promise<string> {
  const directory = servers.dataDirs[0]!;
  const files = formatMib(await diskBytes(workspace, directory));
  const cached = formatMib(await cachedBytes(workspace, directory));
  const charged = formatMib(workspace.cacheBytes(basename(directory)));
  const own = formatMib(ownMemoryBytes(servers.pids[0]!));
  return `server 1, in MiB: own ${own}, files ${files}, cached ${cached}, cache charged to its cgroup ${charged}`;
}

/** Prints a step's failure as its row, so that the run continues unless it has lost a server. */
async function attempt(run: Run, name: string, step: () => Promise<void>): Promise<void> {
  try {
    await step();
  } catch (error) {
    if (run.workspace.kills() > 0) throw new Error(`${name}: a server was killed for lack of memory`);
    process.exitCode = 1;
    printResult(name, `FAILED (${String(error).replaceAll("\n", " ")})`);
  }
}

async function runSubject(
  tools: Workspace,
  workspace: ThrottledWorkspace,
  subject: Subject,
  options: Options,
  summary: Summary,
): Promise<void> {
  const isSundial = subject.system === "sundial";
  const quiet = await measureQuiet(workspace, subject, options);
  const store = await provideData(tools, subject, options, workspace.directory);
  console.log(
    `\n${subject.name}: ${formatNumber(store.keys)} values of ${store.valueBytes} bytes, ${subject.memoryMib} MiB for each server\n`,
  );
  printHeadings();
  printRow(subject, QUIET.name, quiet, quiet);
  summary.addPhase("empty store", quiet);

  // etcd starts by reading its whole file a page at a time, which would take many minutes under the limit.
  if (isSundial) workspace.throttle();
  const startMs = performance.now();
  const cluster = await subject.start(workspace);
  workspace.throttle();
  summary.add("start", { value: secondsSince(startMs), unit: "s" });
  const readMib = formatMib(Math.max(...cluster.servers.pids.map((pid) => diskReads(pid).bytes)));
  printResult(
    "start",
    `${formatNumber(secondsSince(startMs))} s, ${readMib} MiB read${isSundial ? "" : " without a limit"}`,
  );

  const run: Run = { ...options.timing, workspace, cluster, store };
  for (const phase of PHASES) {
    if (!options.phases.includes(phase.name) || (phase.isOnlyForSundial && !isSundial)) continue;
    await attempt(run, phase.name, async () => {
      const measured = await measure(run, phase);
      printRow(subject, phase.name, measured, quiet);
      summary.addPhase(phase.name, measured);
    });
  }
  const ownBytes = Math.max(...cluster.servers.pids.map(ownMemoryBytes));
  summary.add("memory of a server, without files", { value: ownBytes / MIB, unit: "MiB" });
  await attempt(run, "memory", async () => printResult("memory", await describeMemory(run)));
  if (isSundial && options.phases.includes("transcript"))
    await attempt(run, "transcript", async () =>
      printResult("transcript", await runTranscript(workspace, cluster.servers)),
    );
  if (workspace.kills() > 0) throw new Error("a server was killed for lack of memory");
}

async function subjectNamed(tools: Workspace, name: string, options: Options): Promise<Subject> {
  const { memoryMib, etcdMemoryMib, firstPort } = options;
  if (name === "etcd") return etcdSubject(tools, etcdMemoryMib, firstPort);
  const root = await otherBuild(tools, name);
  return sundialSubject({
    name: name === "." ? "Sundial" : `Sundial ${basename(name)}`,
    root,
    memoryMib,
    firstPort,
  });
}

function requireMachine(): void {
  requireThrottling();
  if (findTool("fincore") === undefined) throw new Error("fincore is missing; install util-linux-extra");
}

function reportFailure(error: unknown): void {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}

async function main(): Promise<void> {
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(1));
  const options = parseOptions();
  const { keep } = options;
  requireMachine();
  if (keep !== undefined) mkdirSync(keep, { recursive: true });
  console.log(describeMachine().join("\n"));
  const summaries: Summary[] = [];
  for (const name of options.subjects) {
    const tools = closedAtExit(new Workspace(keep));
    await buildWorkers(tools);
    const subject = await subjectNamed(tools, name, options);
    const workspace = closedAtExit(new ThrottledWorkspace(subject.memoryMib * MIB, keep));
    const summary = new Summary("large", subject);
    summaries.push(summary);
    await runSubject(tools, workspace, subject, options, summary).catch(reportFailure);
    if (keep !== undefined)
      writeFileSync(join(keep, `${subject.name.replaceAll(" ", "-")}.log`), workspace.output());
    await workspace.remove();
    tools.close();
  }
  if (options.json !== undefined) writeFileSync(options.json, Summary.toJson(summaries));
}

await main().catch(reportFailure);
