/**
 * Data directories that a release writes, at stages that differ in what lies on the disk:
 *
 * - `alone`: a server without others, with a log of several segments. `backups/` has its last two of three backups.
 * - `killed`: three servers, ended by kill -9: everything is in the log, and nowhere else
 * - `changed`: the same cluster later. Its log is cut off, one server got a snapshot, one was removed, one added, and one
 *   that was never started is a learner. `changed.sundial` is what `kv_client snapshot save` made of it.
 */
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { KV_CLIENT, run } from "../../../support/child-programs.ts";
import { RealCluster, type RealClusterOptions, seatsFrom9001 } from "../../../support/real-cluster.ts";
import type { RealServer } from "../../../support/real-server.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { pack } from "../archive.ts";
import { clientOf } from "../certified.ts";
import { fillLog, leaveBehind } from "../fill-log.ts";
import type { Release } from "../release.ts";
import { type BrokenTruth, membersOf, stampsOf, type Truth } from "../truth.ts";
import { Chronicle } from "./chronicle.ts";

const LEARNER = "localhost:9009";
/** Locks: they mean nothing without the process that held them. */
const NOT_KEPT = ["lock-*", "*.mdb-lock"];

/** Its ports are always the same ones, which the servers remember: the caller has a network of its own. */
export async function recordData(release: Release, into: string): Promise<void> {
  const executable = await release.program("kv_server");
  await recordOne({ executable }, release, into);
  await recordThree({ executable, flags: ["--log-retain-mib=1"] }, release, into);
}

export async function start(options: RealClusterOptions, size: number): Promise<RealCluster> {
  const directory = scratchDirectory();
  return RealCluster.start({ ...options, directory, seats: seatsFrom9001(size, directory) });
}

async function recordOne(options: RealClusterOptions, release: Release, into: string): Promise<void> {
  const cluster = await start(options, 1);
  const chronicle = new Chronicle();
  const backUp = (): Promise<void> => snapshot(cluster, release, "backup", release.backups, "--keep=2");
  rmSync(release.backups, { recursive: true, force: true });
  await backUp();
  await write(chronicle, cluster.servers[0]!, "alone");
  await backUp();
  await fillLog(cluster);
  await write(chronicle, cluster.servers[0]!, "later");
  await backUp();
  if (readdirSync(release.backups).length !== 2) throw new Error("the first backup was not deleted");
  await keep(join(into, "alone"), cluster, await truthOf(cluster, chronicle), "SIGTERM");
  await cluster.stop();
}

async function recordThree(options: RealClusterOptions, release: Release, into: string): Promise<void> {
  const cluster = await start(options, 3);
  const chronicle = new Chronicle();
  await write(chronicle, await cluster.leader(), "first");
  await write(chronicle, await cluster.follower(), "other");
  await keep(join(into, "killed"), cluster, await truthOf(cluster, chronicle), "SIGKILL");

  for (const server of cluster.servers) server.start();
  await leaveBehind(cluster, await cluster.follower());
  await cluster.settled();
  await write(chronicle, await cluster.leader(), "third");
  await replace(cluster);
  await write(chronicle, await cluster.follower(), "first");
  await command(cluster, "member", "add", LEARNER, "--learner");
  await saveSnapshot(cluster, release, join(into, "changed.sundial"));
  await keep(join(into, "changed"), cluster, await truthOf(cluster, chronicle), "SIGTERM");
  await cluster.stop();
}

/** Keys come, change and go; and each way in which a write can end is the last of a session. */
async function write(chronicle: Chronicle, server: RealServer, name: string): Promise<void> {
  const rpc = server.connect(60_000);
  const session = (n: number): string => `${name}/s${n}`.padEnd(8, ".").slice(0, 8);
  const never = { when: 1, modRevision: 0 } as const;
  for (let i = 0; i < 12; i++) await chronicle.put(rpc, session(1), `${name}/${i % 5}`, `${name} ${i}`);
  await chronicle.delete(rpc, session(1), `${name}/1`);
  await chronicle.delete(rpc, session(2), `${name}/2`);
  await chronicle.put(rpc, session(2), `${name}/2`, "created again");
  await chronicle.delete(rpc, session(3), `${name}/none`);
  await chronicle.put(rpc, session(4), `${name}/3`, "not written", never);
  await chronicle.put(rpc, session(5), "shared \0\xff", `the last was ${name}`);
  await chronicle.put(rpc, session(5), `${name}/long`, name.repeat(1_000));
  await chronicle.put(rpc, session(5), `${name}/empty`, "");
  rpc.close();
}

/** The first server makes room for a fourth. */
export async function replace(cluster: RealCluster): Promise<void> {
  const [removed, ...rest] = cluster.servers;
  await command(cluster, "member", "remove", `${removed!.id}`);
  await removed!.ended();
  const added = await cluster.add(9004);
  await cluster.voting(...rest, added);
  cluster.outsiders.push(...cluster.servers.splice(0, 1));
}

async function command(cluster: RealCluster, ...args: readonly string[]): Promise<void> {
  const { code, stderr } = await cluster.kvClient(...args);
  if (code !== 0) throw new Error(`kv_client ${args.join(" ")} ended with ${code}: ${stderr}`);
}

export function saveSnapshot(cluster: RealCluster, release: Release, file: string): Promise<void> {
  return snapshot(cluster, release, "save", file);
}

/** Runs the release's `kv_client snapshot`. */
async function snapshot(
  cluster: RealCluster,
  release: Release,
  ...operands: readonly string[]
): Promise<void> {
  const program = await release.program("kv_client");
  const { certs } = cluster.servers[0]!;
  const args = [`--server=${cluster.addresses.join()}`, "snapshot", ...operands];
  if (certs !== undefined) args.push(`--certs=${certs}`);
  const { code, stderr } = await run([process.execPath, program, ...args]);
  if (code !== 0) throw new Error(`${KV_CLIENT} ${args.join(" ")} ended with ${code}: ${stderr}`);
}

export async function truthOf(cluster: RealCluster, { writes, retries }: Chronicle): Promise<Truth> {
  const [first] = await cluster.settled();
  const { revision } = first!.header;
  const kv = clientOf(cluster);
  const truth = {
    revision,
    storeHash: first!.status.storeHash,
    members: await membersOf(kv),
    writes,
    retries,
  };
  return (await kv.cluster.recordsStamps()) ? { ...truth, stamps: await stampsOf(kv, revision) } : truth;
}

/**
 * Ends the servers, and keeps what they leave behind, with what is known of it.
 * @param path  of the two files, without their endings
 */
export async function keep(
  path: string,
  cluster: RealCluster,
  truth: Truth | BrokenTruth,
  signal: NodeJS.Signals,
): Promise<void> {
  await Promise.all(cluster.servers.map((server) => server.kill(signal)));
  const kept = new Set(cluster.servers.map(({ id }) => `server-${id}`));
  const others = readdirSync(cluster.directory).filter((entry) => !kept.has(entry));
  await pack(cluster.directory, `${path}.tar.br`, [...NOT_KEPT, ...others]);
  writeFileSync(`${path}.json`, `${JSON.stringify(truth, null, 1)}\n`);
}
