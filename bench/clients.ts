/** The clients in Go and Python, beside `KvClient`, etcd's client in Python, and xdrlib. See README.md. */
import { join } from "node:path";
import type { Comparison } from "./harness/comparison.ts";
import { type KvCluster, VALUE_BYTES } from "./harness/kv-cluster.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { runForJson, runProgram } from "./harness/run-program.ts";
import { findTool } from "./harness/tool.ts";
import { buildWorkers, ROOT, workerArgs } from "./harness/workers.ts";
import { prepareEtcd } from "./peers/etcd/etcd.ts";
import { prepareSundial } from "./sundial/sundial.ts";

const HERE = join(ROOT, "bench", "peers", "clients");
const VENV = join(ROOT, "node_modules", ".cache", "sundial-bench-python");
const PYTHON = [join(VENV, "bin", "python"), "-B", join(HERE, "load.py")];
const AS_MANY = { kind: "atLeast", ratio: 1 } as const;

type Command = readonly string[];
type Side = readonly [cluster: KvCluster, command: Command];

export function ask<T>({ workspace }: PartContext, [program, ...args]: Command): Promise<T> {
  return runForJson<T>(workspace, program!, args, { env: { PYTHONPATH: join(ROOT, "clients", "python") } });
}

export const leaderOf = async (cluster: KvCluster): Promise<string> =>
  cluster.addresses.split(",")[await cluster.leader()]!;

/** Calls a second. @throws Error unless the store has seen each put, and each get has brought its value */
async function rate(
  context: PartContext,
  [cluster, command]: Side,
  operation: string,
  total: number,
): Promise<number> {
  const before = await cluster.contents();
  const args = [operation, await leaderOf(cluster), String(total)];
  const { bytes, seconds } = await ask<{ bytes: number; seconds: number }>(context, [...command, ...args]);
  const written = (await cluster.contents()).revision - before.revision;
  if (bytes !== total * VALUE_BYTES || written !== (operation === "put" ? total + total / 5 : 0))
    throw new Error(`${[...command, ...args].join(" ")}: ${bytes} bytes and ${written} revisions`);
  return total / seconds;
}

export async function race(
  context: PartContext,
  [name, peerName]: readonly [string, string],
  sides: readonly [Side, Side],
  total: number,
): Promise<Comparison[]> {
  const comparisons: Comparison[] = [];
  for (const operation of ["put", "get"]) {
    context.progress(`${name}: ${operation}`);
    const rates: [number[], number[]] = [[], []];
    for (let round = 0; round < (context.quick ? 1 : 5); round++)
      for (const at of round % 2 === 0 ? [0, 1] : [1, 0])
        rates[at]!.push(await rate(context, sides[at]!, operation, total));
    const [sundial, peer] = rates;
    comparisons.push({
      benchmark: `${name}: ${operation}`,
      unit: "calls/s",
      sundial,
      peer,
      peerName,
      target: AS_MANY,
    });
  }
  return comparisons;
}

async function scan(
  context: PartContext,
  name: string,
  command: Command,
  pairs: number,
): Promise<Comparison> {
  const peakMib = async (limit: number): Promise<number[]> => {
    const done = await ask<{ pairs: number; peakKib: number }>(context, [...command, String(limit)]);
    if (done.pairs !== limit) throw new Error(`${name} has scanned ${done.pairs} pairs of ${limit}`);
    return [done.peakKib / 1024];
  };
  return {
    benchmark: `${name}: memory for a scan of ${pairs.toLocaleString("en-US")} pairs`,
    unit: "MiB",
    sundial: await peakMib(pairs),
    peer: await peakMib(pairs / 10),
    peerName: "a tenth of them",
    target: { kind: "atMost", ratio: 1.25 },
  };
}

async function run(context: PartContext): Promise<PartReport> {
  const { workspace, quick } = context;
  const [go, python] = [findTool("go"), findTool("python3")];
  if (go === undefined || python === undefined)
    return { comparisons: [], measured: [], missing: ["clients: Go 1.27, and Python 3.15 with venv"] };
  const inGo = join(workspace.directory, "load.exe");
  await runProgram(workspace, go, ["build", "-o", inGo, join(HERE, "load.go")], {
    cwd: join(ROOT, "clients", "go"),
  });
  await runProgram(workspace, python, ["-m", "venv", VENV]);
  await runProgram(workspace, PYTHON[0]!, ["-m", "pip", "install", "-r", join(HERE, "requirements.txt")]);
  await buildWorkers(workspace);
  const decoded = await ask<Record<string, Pick<Comparison, "sundial" | "peer">>>(context, [
    ...PYTHON,
    "decode",
  ]);
  const comparisons: Comparison[] = Object.entries(decoded).map(([message, rates]) => ({
    benchmark: `Python: decode ${message}`,
    unit: "1/s",
    ...rates,
    peerName: "xdrlib",
    target: AS_MANY,
  }));
  const etcd = await prepareEtcd(workspace);
  const ours = await (await prepareSundial(workspace)).start();
  const inNode = [process.execPath, ...workerArgs("kv-load", [])];
  const many = [
    [ours, [inGo]],
    [ours, inNode],
  ] as const;
  comparisons.push(...(await race(context, ["Go, 64 goroutines", "KvClient"], many, quick ? 1_000 : 30_000)));
  if (typeof etcd !== "string") {
    const theirs = await etcd.start();
    const one = [
      [ours, [...PYTHON, "sundial"]],
      [theirs, [...PYTHON, "etcd"]],
    ] as const;
    comparisons.push(...(await race(context, ["Python, 1 thread", `pyetcd, ${etcd.name}`], one, 500)));
    await theirs.stop();
  }
  context.progress("scans");
  const [address, pairs] = [await leaderOf(ours), quick ? 20_000 : 1_000_000];
  await runProgram(workspace, inGo, ["fill", address, String(pairs)]);
  comparisons.push(await scan(context, "Go", [inGo, "scan", address], pairs));
  comparisons.push(await scan(context, "Python", [...PYTHON, "scan", address], pairs));
  await ours.stop();
  const versions = [
    await runProgram(workspace, go, ["version"]),
    await runProgram(workspace, python, ["-V"]),
  ];
  return {
    comparisons,
    measured: [
      `clients: ${versions.map((line) => line.trim()).join(", ")}; 3 servers, all calls to the leader`,
    ],
    missing: typeof etcd === "string" ? [etcd] : [],
  };
}

export const clients: Part = { name: "clients", run };
