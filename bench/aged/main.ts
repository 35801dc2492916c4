/**
 * Measures a cluster whose history is full, within the limits of `large`. See "aged" in bench/README.md.
 *
 *     npm run bench -- aged [SUBJECT…] [--only=SHAPE,…] [--after=COMPACTIONS,…] [--aged-by=BUILD]
 */
import { writeFileSync } from "node:fs";
import { basename } from "node:path";
import { SERVERS } from "../harness/kv-cluster.ts";
import { describeMachine } from "../harness/machine.ts";
import { formatNumber } from "../harness/table.ts";
import { buildWorkers } from "../harness/workers.ts";
import { closedAtExit, Workspace } from "../harness/workspace.ts";
import { etcdSubject } from "../large/etcd-subject.ts";
import { MIB } from "../large/plan.ts";
import { portsFrom, START_TIMEOUT_MS } from "../large/subject.ts";
import { Summary } from "../large/summary.ts";
import { requireThrottling, ThrottledWorkspace } from "../large/throttled-workspace.ts";
import { runTranscript } from "../large/transcript.ts";
import { otherBuild } from "../sundial/other-build.ts";
import { SundialCluster } from "../sundial/sundial-cluster.ts";
import { type AgedCluster, agedEtcd, agedSundial } from "./clusters.ts";
import { Driver } from "./driver.ts";
import { type Options, parseOptions } from "./options.ts";
import { measureAged, measureNew, type Report, type Run } from "./phases.ts";
import { SHAPES } from "./plan.ts";

interface AgedSubject {
  readonly name: string;
  readonly memoryMib: number;
  readonly shapes: readonly string[];
  /** The build to which the servers are upgraded once their history is full. */
  readonly upgradeRoot?: string | undefined;
  start(workspace: Workspace): Promise<AgedCluster>;
}

async function subjectNamed(tools: Workspace, name: string, options: Options): Promise<AgedSubject> {
  const { shapes, firstPort, agedBy } = options;
  if (name === "etcd") {
    const etcd = await etcdSubject(tools, options.etcdMemoryMib, firstPort);
    return {
      ...etcd,
      shapes: shapes.filter((shape) => SHAPES[shape]!.pattern === "overwrite"),
      start: async (workspace) => agedEtcd(await etcd.start(workspace)),
    };
  }
  const root = await otherBuild(tools, agedBy ?? name);
  const ports = portsFrom(firstPort, options.servers);
  return {
    name: name === "." ? "Sundial" : `Sundial ${basename(name)}`,
    memoryMib: options.memoryMib,
    shapes,
    upgradeRoot: agedBy === undefined ? undefined : await otherBuild(tools, name),
    start: async (workspace) => agedSundial(await SundialCluster.start(workspace, { root, ports })),
  };
}

/** Upgrades one server after another, while the writers run. */
async function upgrade(driver: Driver, servers: SundialCluster, root: string): Promise<void> {
  const { failed, lastError } = await driver.run("writers", async () => {
    for (const server of servers.pids.keys()) await servers.upgrade(server, root, START_TIMEOUT_MS);
  });
  if (failed > 0) throw new Error(`${failed} puts failed during the upgrade: ${lastError}`);
}

async function runShape(
  workspace: ThrottledWorkspace,
  subject: AgedSubject,
  shapeName: string,
  { ages, limitSeconds }: Options,
  summary: Summary,
): Promise<void> {
  const reportAs =
    (state: string): Report =>
    (name, value, unit) => {
      summary.add(`${shapeName}, ${state}: ${name}`, { value, unit });
      console.log(
        `${state}: ${name}`.padEnd(64),
        unit === "count" ? value : `${formatNumber(value)} ${unit}`,
      );
    };
  console.log(`\n${subject.name}: ${shapeName}, ${subject.memoryMib} MiB for each server\n`);
  const shape = SHAPES[shapeName]!;
  workspace.throttle();
  const cluster = await subject.start(workspace);
  const sundial = cluster.servers instanceof SundialCluster ? cluster.servers : undefined;
  const driver = new Driver(workspace, cluster, shape);
  const run: Run = { workspace, cluster, driver, valueBytes: shape.valueBytes };
  const newRate = await measureNew(run, reportAs("new"));
  for (const age of ages) {
    await driver.until("bulk", () => driver.compactions >= age);
    if (subject.upgradeRoot !== undefined && age === ages[0])
      await upgrade(driver, sundial!, subject.upgradeRoot);
    const report = reportAs(age === 1 ? "full history" : `after ${age} compactions`);
    const rate = await measureAged(run, limitSeconds, report);
    report("puts, as a share of the new store's", (100 * rate) / newRate, "%");
  }
  if (sundial?.pids.length === SERVERS) console.log(`transcript: ${await runTranscript(workspace, sundial)}`);
}

function reportFailure(error: unknown): void {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}

async function main(): Promise<void> {
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(1));
  const options = parseOptions();
  requireThrottling();
  console.log(describeMachine().join("\n"));
  const tools = closedAtExit(new Workspace());
  await buildWorkers(tools);
  const summaries: Summary[] = [];
  for (const name of options.subjects) {
    const subject = await subjectNamed(tools, name, options);
    const summary = new Summary("aged", subject);
    summaries.push(summary);
    for (const shape of subject.shapes) {
      const workspace = closedAtExit(new ThrottledWorkspace(subject.memoryMib * MIB));
      await runShape(workspace, subject, shape, options, summary).catch((error: unknown) => {
        console.error(workspace.output());
        reportFailure(error);
      });
      if (workspace.kills() > 0) reportFailure("a server was killed for lack of memory");
      await workspace.remove();
    }
  }
  if (options.json !== undefined) writeFileSync(options.json, Summary.toJson(summaries));
}

await main().catch(reportFailure);
