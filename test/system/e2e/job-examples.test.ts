// test-budget-s: 30
// test-limit-ms: 400000
// test-mostly-waits
/** Runs all programs of examples/jobs at once, unchanged, through the events of a cluster's life. */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/index.ts";
import { Bundles } from "../../support/bundle.ts";
import { type RunningProgram, start } from "../../support/child-programs.ts";
import { eventually, HopelessError } from "../../support/eventually.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";

const NAMES = ["flags", "discovery", "cron", "queue", "transfer"] as const;
type Name = (typeof NAMES)[number];
const OPENING_BALANCE = 10_000;

const sourceOf = (name: Name): string => join("examples", "jobs", `${name}.ts`);
const bundles = await Bundles.build(NAMES.map(sourceOf));

const linesOf = (program: RunningProgram): string[] => program.stdout().split("\n").slice(0, -1);
const lastLineOf = (program: RunningProgram): string | undefined => linesOf(program).at(-1);

/** The running examples, and the input that the test has given them. */
class Examples {
  readonly kv: KvClient;
  readonly programs: Record<Name, RunningProgram[]>;
  readonly running: Set<RunningProgram>;
  queuedWords = 0;
  private readonly cluster: RealCluster;
  private flagVersion = 0;

  constructor(cluster: RealCluster) {
    this.cluster = cluster;
    this.kv = cluster.client({ discoverMembers: true });
    this.programs = {
      flags: [this.start("flags")],
      discovery: [this.start("discovery", "a", "a:80"), this.start("discovery", "b", "b:80")],
      cron: [this.start("cron"), this.start("cron")],
      queue: [this.start("queue"), this.start("queue")],
      transfer: [this.start("transfer", "ann", "bob"), this.start("transfer", "bob", "cy")],
    };
    this.running = new Set(Object.values(this.programs).flat());
  }

  start(name: Name, ...args: string[]): RunningProgram {
    const env = { SUNDIAL_SERVERS: this.cluster.addresses.join() };
    return start([process.execPath, bundles.pathOf(sourceOf(name)), ...args], { env });
  }

  /** Queues two jobs, and changes both flags in one transaction. Returns its revision. */
  async addInput(): Promise<number> {
    const version = String(++this.flagVersion);
    const flags = this.kv.txn().put("flags/theme", version).put("flags/banner", version);
    await this.kv.txn().putNumbered("queue/", "one").commit();
    const { revision } = await flags.putNumbered("queue/", "two words").commit();
    this.queuedWords += 3;
    return revision;
  }

  /** Waits for a condition, and fails at once if an example has exited. */
  async waitUntil(what: string, isTrue: () => boolean | Promise<boolean>): Promise<void> {
    await eventually(what, async () => {
      const exited = [...this.running].find(({ process }) => process.exitCode !== null);
      if (exited !== undefined) throw new HopelessError(`${what}: an example exited:\n${exited.stderr()}`);
      return (await isTrue()) || undefined;
    });
  }

  /** Waits until each of the five jobs has done new work. */
  async requireProgress(event: string): Promise<void> {
    const { flags, discovery, cron, transfer } = this.programs;
    const runs = cron.flatMap(linesOf).length;
    const payments = transfer.map((program) => linesOf(program).length);
    await this.addInput();
    const version = this.flagVersion;
    await this.kv.put("services/web/c", `c:${version}`);
    const conditions: Record<Name, () => boolean | Promise<boolean>> = {
      flags: () => lastLineOf(flags[0]!) === `theme ${version}, banner ${version}`,
      discovery: () => discovery.every((each) => lastLineOf(each) === `instances: a:80 b:80 c:${version}`),
      cron: () => cron.flatMap(linesOf).length >= runs + 2,
      transfer: () => transfer.every((each, at) => linesOf(each).length > payments[at]!),
      queue: async () => (await this.kv.count({ prefix: "queue/" })) === 0,
    };
    for (const name of NAMES) await this.waitUntil(`${name} works after ${event}`, conditions[name]);
  }

  async terminate(program: RunningProgram): Promise<void> {
    this.running.delete(program);
    program.process.kill("SIGTERM");
    const { code, stderr } = await program.ended;
    assert.is(code, 0, stderr);
  }
}

async function restartEachServer(cluster: RealCluster, examples: Examples): Promise<void> {
  for (const server of cluster.running) {
    await examples.addInput();
    await server.kill("SIGTERM");
    server.start();
    await cluster.leader();
  }
  await examples.requireProgress("a rolling restart");
}

async function replaceEachServer(cluster: RealCluster, examples: Examples): Promise<void> {
  for (const server of cluster.running) {
    await cluster.add();
    await cluster.voting(...cluster.running);
    await examples.kv.cluster.removeMember(server.id);
    await server.ended();
    await examples.requireProgress(`the replacement of server ${server.id}`);
  }
}

/** The outage lasts until calls time out, which takes twice the examples' TTL. */
async function crashAllServers(cluster: RealCluster, examples: Examples): Promise<void> {
  const servers = cluster.running;
  const { transfer } = examples.programs;
  await examples.addInput();
  await Promise.all(servers.map((server) => server.kill("SIGKILL")));
  const logged = transfer.map((program) => program.stderr().length);
  await examples.waitUntil("the transfers time out", () =>
    transfer.every((program, at) => program.stderr().includes("retrying", logged[at])),
  );
  for (const server of servers) server.start();
  await examples.requireProgress("an outage");
}

/** Pauses the examples until their leases have expired, and compacts changes that they have not seen. */
async function expireAndCompact(examples: Examples): Promise<void> {
  const { kv, running } = examples;
  for (const { process } of running) process.kill("SIGSTOP");
  await examples.addInput();
  await examples.waitUntil(
    "the registrations and locks expire",
    async () =>
      (await kv.count({ prefix: "services/" })) === 1 &&
      (await kv.count({ prefix: "locks/", withLocks: true })) === 0,
  );
  await examples.addInput();
  await kv.compact(await examples.addInput());
  for (const { process } of running) process.kill("SIGCONT");
  await examples.requireProgress("a compaction");
}

/** Returns the runs that the cron jobs have printed, in the order of their commits. */
function cronRuns({ programs }: Examples): { run: number; token: bigint; program: RunningProgram }[] {
  const runs = programs.cron.flatMap((program) =>
    linesOf(program).map((line) => {
      const [run, token] = line.match(/\d+/g)!;
      return { run: Number(run), token: BigInt(token!), program };
    }),
  );
  return runs.sort((a, b) => a.run - b.run);
}

async function terminateExamples(examples: Examples): Promise<void> {
  const { kv, programs } = examples;
  const leader = cronRuns(examples).at(-1)!.program;
  await examples.terminate(leader);
  await examples.waitUntil("a successor leads", () => cronRuns(examples).at(-1)!.program !== leader);
  await examples.terminate(programs.discovery[0]!);
  assert.is(await kv.get("services/web/a"), undefined, "the shutdown deletes the registration");
  await examples.waitUntil("the other instance sees the deletion", () =>
    lastLineOf(programs.discovery[1]!)!.startsWith("instances: b:80"),
  );
  await Promise.all([...examples.running].map((program) => examples.terminate(program)));
  assert.is(await kv.count({ prefix: "locks/cron", withLocks: true }), 0, "the shutdown releases the lock");
}

function checkFlags({ programs }: Examples): void {
  let previous = 0;
  for (const line of linesOf(programs.flags[0]!)) {
    const [theme = 0, banner = 0] = line.match(/\d+/g)?.map(Number) ?? [];
    assert.is(theme, banner, "the flags show one revision");
    assert.ok(theme >= previous, "the flags never go backwards");
    previous = theme;
  }
}

function checkCron(examples: Examples): void {
  const runs = cronRuns(examples);
  for (const [at, { run, token, program }] of runs.slice(1).entries()) {
    const previous = runs[at]!;
    const isSameLeader = token === previous.token && program === previous.program;
    assert.ok(isSameLeader || token > previous.token, `run ${run} came from a former leader`);
  }
}

async function checkExactlyOnce({ kv, programs, queuedWords }: Examples): Promise<void> {
  const pairs = await kv.getMany(["words", "bank/ann", "bank/bob", "bank/cy"]);
  const [words, ...balances] = pairs.map((pair) => Number(pair?.value));
  assert.is(words, queuedWords, "each job is committed once");
  const [toBob = 0, toCy = 0] = programs.transfer.map((program) => linesOf(program).length);
  assert.equal(
    balances.map((balance) => balance - OPENING_BALANCE),
    [-toBob, toBob - toCy, toCy],
    "each transfer is applied once",
  );
}

test("the five jobs survive restarts, replaced servers, an outage and a compaction, and stop on SIGTERM", () =>
  withCluster({}, async (cluster) => {
    const examples = new Examples(cluster);
    try {
      const producer = await examples.start("queue", "the first job").ended;
      assert.is(producer.code, 0, producer.stderr);
      examples.queuedWords += 3;
      await examples.requireProgress("the start");
      await restartEachServer(cluster, examples);
      await replaceEachServer(cluster, examples);
      await crashAllServers(cluster, examples);
      await expireAndCompact(examples);
      await terminateExamples(examples);
      checkFlags(examples);
      checkCron(examples);
      await checkExactlyOnce(examples);
    } finally {
      for (const { process } of examples.running) process.kill("SIGKILL");
    }
  }));

test.run();
