import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { KvClient } from "../src/kv/index.ts";
import { freePorts } from "../test/support/free-ports.ts";
import type { Comparison } from "./harness/comparison.ts";
import { exactCpuMs, peakMemoryBytes } from "./harness/machine.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { poll } from "./harness/poll.ts";
import { runProgram } from "./harness/run-program.ts";
import { findTool } from "./harness/tool.ts";
import { buildWorkers, ROOT, workerArgs } from "./harness/workers.ts";
import type { Running, Workspace } from "./harness/workspace.ts";
import { prepareSundial } from "./sundial/sundial.ts";
import { SundialCluster } from "./sundial/sundial-cluster.ts";

/** Has the client do some work, and returns the seconds that it took. */
type Load = (work: string, count: number) => Promise<number>;

interface Server {
  readonly running: Running;
  readonly load: Load;
}

/** Where the exports are, and the size of the workloads there. */
interface Storage {
  readonly name: string;
  readonly path: string;
  readonly files: number;
  readonly mib: number;
}

type Side = (typeof OURS)[number] | "ganesha";

const OURS = ["nfsd-ts", "blockingFs", "fs.promises"] as const;
const GANESHA = findTool("ganesha.nfsd");
const START_MS = 60_000;
/** V8 needs a few thousand calls of each procedure to optimise it. Every server gets the same warm-up. */
const WARM_UP_FILES = 3_000;
const LISTED = 100_000;

/** The library beside nfs-ganesha on a tmpfs and on disk, and what large directories cost it and `kv_client mount`. */
export const nfs: Part = {
  name: "nfs",
  run: async (context: PartContext): Promise<PartReport> => {
    const { workspace, quick } = context;
    if (!existsSync("/usr/include/nfsc"))
      return { comparisons: [], measured: [], missing: ["nfs: apt install libnfs-dev gcc"] };
    const source = join(ROOT, "bench/peers/nfs-load/nfs-load.c");
    await runProgram(workspace, "gcc", ["-O2", source, "-lnfs", "-o", join(workspace.directory, "nfs-load")]);
    await buildWorkers(workspace);
    await prepareSundial(workspace);
    const tmpfs = mkdtempSync("/dev/shm/sundial-bench-");
    process.on("exit", () => rmSync(tmpfs, { recursive: true, force: true }));
    const hasPeer = GANESHA !== undefined && process.getuid?.() === 0;
    const listed = quick ? LISTED / 100 : LISTED;
    return {
      comparisons: [
        ...(await rates(context, { name: "tmpfs", path: tmpfs, files: 1_500, mib: 128 }, hasPeer)),
        ...(await rates(
          context,
          { name: "disk", path: workspace.subdirectory("exports"), files: 200, mib: 32 },
          hasPeer,
        )),
        ...(await directories(context, tmpfs, listed)),
        ...(await levels(context, listed)),
      ],
      measured: hasPeer ? [`${(await runProgram(workspace, GANESHA, ["-v"])).split("\n")[0]}, FSAL VFS`] : [],
      missing: hasPeer ? [] : ["nfs-ganesha: apt install nfs-ganesha nfs-ganesha-vfs, and run as root"],
    };
  },
};

const urlOf = (path: string, port: number, mountPort: number = port): string =>
  `nfs://127.0.0.1${path}?nfsport=${port}&mountport=${mountPort}`;

/** @param within  what runs the client in the server's network */
async function reached(
  workspace: Workspace,
  running: Running,
  url: string,
  within: readonly string[] = [],
): Promise<Server> {
  const client = [...within, join(workspace.directory, "nfs-load"), url];
  const load: Load = async (work, count) =>
    Number(await runProgram(workspace, "env", [...client, work, String(count)]));
  await poll(`${running.name} answers`, START_MS, () => load("cat", 0));
  return { running, load };
}

async function startOurs(workspace: Workspace, directory: string, side: Side): Promise<Server> {
  const [port] = await freePorts(1);
  const args =
    side === "nfsd-ts"
      ? [join(ROOT, "bin", side), directory, "--writable", `--port=${port}`]
      : workerArgs("nfs-server", [directory, String(port), side]);
  return reached(workspace, workspace.start("Sundial", process.execPath, args), urlOf("/", port!));
}

/** It does not start without a port mapper, so it gets a network of its own with one. */
async function startGanesha(workspace: Workspace, directory: string): Promise<Server> {
  const script = 'ip link set lo up && mount -t tmpfs tmpfs /run && exec "$@" -f';
  const mapper = [process.execPath, join(ROOT, "bin", "rpcbind-ts")];
  const rpcbind = workspace.start("rpcbind-ts", "unshare", [
    "--net",
    "--mount",
    "sh",
    "-c",
    script,
    "sh",
    ...mapper,
  ]);
  await poll("rpcbind-ts listens", START_MS, () => rpcbind.output().includes("listening") || undefined);
  const within = ["nsenter", `--target=${rpcbind.pid}`, "--net", "--mount"];
  const own = workspace.subdirectory("ganesha");
  writeFileSync(
    join(own, "conf"),
    `NFS_CORE_PARAM { MNT_Port = 2050; Protocols = 3; Enable_NLM = false; Enable_RQUOTA = false; Enable_UDP = false; }
     NFSV4 { Graceless = true; RecoveryRoot = ${own}; }
     EXPORT { Export_Id = 1; Path = ${directory}; Protocols = 3; Access_Type = RW; Squash = No_Root_Squash;
       FSAL { Name = VFS; } }`,
  );
  const args = ["-F", "-f", join(own, "conf"), "-L", join(own, "log"), "-p", join(own, "pid")];
  return reached(
    workspace,
    workspace.start("nfs-ganesha", "env", [...within, GANESHA!, ...args]),
    urlOf(directory, 2049, 2050),
    within,
  );
}

async function rates(
  { workspace, quick, progress }: PartContext,
  storage: Storage,
  hasPeer: boolean,
): Promise<Comparison[]> {
  const { files, mib } = quick ? { files: 50, mib: 4 } : storage;
  const warmUpFiles = quick ? files : WARM_UP_FILES;
  const works = [
    { work: "create", count: files, benchmark: "create, write and close files of 4 KiB", unit: "1/s" },
    { work: "cat", count: files, benchmark: "open and read them", unit: "1/s" },
    { work: "write", count: mib, benchmark: "write a file in sequence", unit: "MiB/s" },
    { work: "read", count: mib, benchmark: "read it", unit: "MiB/s" },
  ].map((one) => ({
    ...one,
    rates: noFigures(),
    cpuTimes: noFigures(),
  }));
  for (let round = 1; round <= (quick ? 1 : 3); round++) {
    for (const side of hasPeer ? [...OURS, "ganesha" as const] : OURS) {
      progress(`nfs on ${storage.name}, round ${round}: ${side}`);
      const directory = mkdtempSync(join(storage.path, side));
      const { running, load } = await (side === "ganesha" ? startGanesha : startOurs)(
        workspace,
        directory,
        side,
      );
      await load("prime", warmUpFiles);
      const pid = servingPidOf(running);
      for (const one of works) {
        const beforeMs = exactCpuMs(pid);
        one.rates[side].push(one.count / (await load(one.work, one.count)));
        // The client does the work twice, and times only the second pass.
        one.cpuTimes[side].push((1000 * (exactCpuMs(pid) - beforeMs)) / (2 * one.count));
      }
      await running.stop("SIGKILL");
      const bytes = readdirSync(directory).reduce(
        (sum, name) => sum + statSync(join(directory, name)).size,
        0,
      );
      if (bytes !== warmUpFiles * 4096 + 2 * (files * 4096 + mib * 2 ** 20))
        throw new Error(`${running.name} has written ${bytes} bytes`);
      rmSync(directory, { recursive: true });
    }
  }
  const transfers = works.filter(({ unit }) => unit === "MiB/s");
  const cpuRows = OURS.flatMap((side) =>
    transfers.map(({ work, cpuTimes }) => ({
      benchmark: `NFS on ${storage.name}, ${side}: CPU time to ${work} a MiB`,
      unit: "µs",
      sundial: cpuTimes[side],
      peer: cpuTimes.ganesha,
      peerName: "ganesha",
    })),
  );
  const rateRows = OURS.flatMap((side) =>
    works.map(({ benchmark, unit, rates }) => ({
      benchmark: `NFS on ${storage.name}, ${side}: ${benchmark}`,
      unit,
      sundial: rates[side],
      peer: rates.ganesha,
      peerName: "ganesha",
      target: { kind: "atLeast", ratio: side === "nfsd-ts" ? 0.6 : 0.5 } as const,
    })),
  );
  return [...rateRows, ...cpuRows];
}

function noFigures(): Record<Side, number[]> {
  return { "nfsd-ts": [], blockingFs: [], "fs.promises": [], ganesha: [] };
}

/** Returns the process that handles the calls, which for `nfsd-ts` is a child. */
function servingPidOf({ pid }: Running): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"), 10) || pid;
}

/** Lists a tenth of the entries and then all, each with a new server. */
async function growth(
  what: string,
  count: number,
  start: (count: number) => Promise<Server>,
): Promise<Comparison[]> {
  const microseconds: number[] = [];
  let peakMb = 0;
  for (const size of [count / 10, count]) {
    const { running, load } = await start(size);
    microseconds.push((1e6 * (await load("list", size))) / size);
    peakMb = peakMemoryBytes(servingPidOf(running)) / 1e6;
    await running.stop();
  }
  const [tenth, all] = [microseconds.slice(0, 1), microseconds.slice(1)];
  return [
    {
      benchmark: `${what}: list ${count} entries`,
      unit: "µs each",
      sundial: all,
      peer: tenth,
      peerName: "a tenth",
      target: { kind: "atMost", ratio: 1 },
    },
    {
      benchmark: "  its peak memory",
      unit: "MB",
      sundial: [peakMb],
      peer: [],
      peerName: "",
      target: { kind: "within", value: 200 },
    },
  ];
}

function directories(
  { workspace, progress }: PartContext,
  tmpfs: string,
  listed: number,
): Promise<Comparison[]> {
  progress("nfs: large directories");
  return growth("nfsd-ts", listed, (count) => {
    const directory = join(tmpfs, String(count));
    mkdirSync(directory);
    for (let i = 0; i < count; i++) writeFileSync(join(directory, `file-${i}`), "");
    return startOurs(workspace, directory, "nfsd-ts");
  });
}

/** The values have 200 MB together, so that fetching them would show. */
async function levels({ workspace, progress }: PartContext, listed: number): Promise<Comparison[]> {
  progress("nfs: large levels of the store");
  const cluster = await SundialCluster.start(workspace);
  const kv = new KvClient({ servers: cluster.addresses.split(","), timeoutMs: START_MS });
  const comparisons = await growth("kv_client mount", listed, async (count) => {
    for (let i = 0; i < count;) {
      const txn = kv.txn();
      for (const end = Math.min(count, i + 500); i < end; i++)
        txn.put(`${count}/key-${i}`, Buffer.alloc(2_000));
      await txn.commit();
    }
    const [port] = await freePorts(1);
    const mount = ["mount", workspace.subdirectory("mount"), `--prefix=${count}/`, `--port=${port}`];
    // Without a PATH it finds no mount(8), and only serves.
    const args = [
      "PATH=",
      process.execPath,
      join(ROOT, "bin", "kv_client"),
      `--server=${cluster.addresses}`,
      ...mount,
    ];
    return reached(workspace, workspace.start("kv_client mount", "env", args), urlOf("/", port!));
  });
  kv.close();
  await cluster.stop();
  return comparisons;
}
