/** The rows of the command line. */
import { writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import type { Comparison } from "../harness/comparison.ts";
import { DATA_PREFIX } from "../harness/interfaces-plan.ts";
import { ROOT } from "../harness/workers.ts";
import { etcdctlProgram } from "../peers/etcd/etcd-program.ts";
import { otherBuild } from "../sundial/other-build.ts";
import { type Data, fillCommand, type Setup, type Stores, withStores } from "./clusters.ts";
import { type CommandJob, type CommandLines, commandJobs, getOf, isExportOf } from "./command-jobs.ts";
import { JOBS } from "./selection.ts";
import { type Invocation, type Timing, timeRuns } from "./timed-command.ts";
import { type Command, installPackage, PROGRAMS, run } from "./tools.ts";
import { takeTurns } from "./turns.ts";

const DATA: Data = { keys: 100_000, valueBytes: 100 };
const QUICK_DATA: Data = { keys: 2_000, valueBytes: 100 };
/** The release to which the target of `import` refers. */
const DEFAULT_BASE = "1.4.0";

/** The runs in one turn. */
const SHORT_RUNS = 8;
const BULK_RUNS = 2;
const CPU_RUNS = 20;

const KV_CLIENT = join(ROOT, "bin", "kv_client");

export async function commandRows(setup: Setup): Promise<Comparison[]> {
  const { workspace, isSelected } = setup;
  if (!JOBS.some((job) => job !== "decode" && job !== "settings" && isSelected("command", job))) return [];
  const etcdctl = await etcdctlProgram(workspace);
  const data = setup.quick ? QUICK_DATA : DATA;
  return withStores(setup, data, async (stores) => {
    const lines: CommandLines = {
      data,
      kvClient: kvClientAt(KV_CLIENT, stores),
      etcdctl: [etcdctl, `--endpoints=${stores.etcd.address}`, "--command-timeout=60s"],
      file: join(workspace.directory, "backup"),
      run: (command) => run(workspace, command),
    };
    const rows: Comparison[] = [];
    for (const job of commandJobs(lines))
      if (isSelected("command", job.name)) rows.push(await besideEtcdctl(setup, job));
    if (isSelected("command", "start")) rows.push(...(await startRows(setup, stores, data)));
    if (isSelected("command", "import")) rows.push(...(await importRows(setup, stores, lines)));
    return rows;
  });
}

function kvClientAt(path: string, { sundial }: Stores): Command {
  return [process.execPath, path, `--server=${sundial.address}`];
}

function time({ workspace, quick }: Setup, runs: number, invocation: Invocation): Promise<Timing> {
  return timeRuns(workspace, quick ? 1 : runs, invocation);
}

async function besideEtcdctl(setup: Setup, job: CommandJob): Promise<Comparison> {
  const benchmark = `command: ${job.title}`;
  setup.progress(benchmark);
  await job.prepare?.();
  const isBulk = job.keys !== undefined;
  const rateOf = async (invocation: Invocation): Promise<number> =>
    (job.keys ?? 1) / (await time(setup, isBulk ? BULK_RUNS : SHORT_RUNS, invocation)).seconds;
  return {
    benchmark,
    unit: isBulk ? "keys/s" : "1/s",
    ...(await takeTurns(setup, 1, { sundial: () => rateOf(job.sundial), peer: () => rateOf(job.peer) })),
    peerName: "etcdctl",
    target: job.target === undefined ? undefined : { kind: "atLeast", ratio: job.target },
  };
}

async function startRows(setup: Setup, stores: Stores, data: Data): Promise<Comparison[]> {
  const bare: Invocation = {
    command: [process.execPath, join(PROGRAMS, "bare-connection.cjs"), ...stores.sundial.address.split(":")],
    isRight: (output) => output === "",
  };
  const cpuOf = async (invocation: Invocation): Promise<number> =>
    (await time(setup, CPU_RUNS, invocation)).cpuMs;
  const installations = { "a clone": KV_CLIENT, "the npm package": await installPackage(setup.workspace) };
  const rows: Comparison[] = [];
  for (const [installation, path] of Object.entries(installations)) {
    const benchmark = `command: CPU time of get, from ${installation}`;
    setup.progress(benchmark);
    const get = getOf(kvClientAt(path, stores), data);
    rows.push({
      benchmark,
      unit: "ms",
      ...(await takeTurns(setup, 1, { sundial: () => cpuOf(get), peer: () => cpuOf(bare) })),
      peerName: "bare script",
      target: { kind: "atMost", ratio: 1.8 },
    });
  }
  return rows;
}

/** Each import writes new keys, from a file that `etcdctl` has exported. */
async function importRows(setup: Setup, stores: Stores, lines: CommandLines): Promise<Comparison[]> {
  const { workspace, base = DEFAULT_BASE } = setup;
  const { data, kvClient, etcdctl } = lines;
  const title = `import of ${data.keys.toLocaleString("en-US")} keys`;
  setup.progress(`command: ${title}`);
  const baseClient = kvClientAt(join(await otherBuild(workspace, base), "bin", "kv_client"), stores);
  const file = join(workspace.directory, "import.json");
  writeFileSync(file, await lines.run([...etcdctl, "get", "--prefix", DATA_PREFIX, "--write-out=json"]));
  let imports = 0;
  const importWith = (client: Command): Promise<Timing> => {
    const prefix = `import-${++imports}/`;
    return time(setup, 1, {
      command: [...client, "import", file, `--add-prefix=${prefix}`],
      isRight: async () => isExportOf(data, await lines.run([...kvClient, "export", "--prefix", prefix])),
    });
  };
  const loadEtcd = (): Promise<Timing> =>
    time(setup, 1, {
      command: fillCommand(setup, stores.etcd, data, `import-${++imports}/`),
      isRight: (output) => output === "",
    });
  const rates = await takeTurns(setup, 1, {
    sundial: async () => data.keys / (await importWith(kvClient)).seconds,
    peer: async () => data.keys / (await loadEtcd()).seconds,
  });
  const cpuTimes = await takeTurns(setup, 0, {
    sundial: async () => (await importWith(kvClient)).cpuMs,
    peer: async () => (await importWith(baseClient)).cpuMs,
  });
  return [
    {
      benchmark: `command: ${title}`,
      unit: "keys/s",
      ...rates,
      peerName: "Go client",
      target: { kind: "atLeast", ratio: 1 },
    },
    {
      benchmark: `command: CPU time of an ${title}`,
      unit: "ms",
      ...cpuTimes,
      peerName: basename(base),
      target: { kind: "atMost", ratio: 0.6 },
    },
  ];
}
