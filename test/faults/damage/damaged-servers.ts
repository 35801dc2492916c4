import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { KvClient, type KvPair, KvUnavailableError } from "../../../src/kv/index.ts";
import type { Outcome } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { type Damage, damageOf, describeDamage, inflict } from "./damage-case.ts";
import { type Finding, namesPlace, type Verdict } from "./verdict.ts";

export interface DamagedServersRun {
  readonly cluster: RealCluster;
  /** The one that is damaged; it is down. */
  readonly server: RealServer;
  readonly seed: number;
  readonly firstCase: number;
  readonly cases: number;
  readonly onVerdict: (number: number, verdict: Verdict) => void;
}

const EXIT_DAMAGED = 6;

/** Damages a server of a cluster again and again, and starts it beside the others, which have gone on meanwhile. */
export async function damageServers(run: DamagedServersRun): Promise<void> {
  const { cluster, server, seed, firstCase, cases, onVerdict } = run;
  const good = join(cluster.directory, "good");
  const kv = cluster.client();
  for (let number = firstCase; number < firstCase + cases; number++) {
    cpSync(server.dataDir, good, { recursive: true, filter: (path) => !path.includes("lock-") });
    const damage = serverDamage(seed, number, server.dataDir);
    inflict(damage);
    await kv.put(`key ${number % 50}`, `while a server was down, case ${number}`);
    const finding = await judgeServer(cluster, server, damage);
    onVerdict(number, { ...finding, part: damage.part, text: `${describeDamage(damage)}: ${finding.text}` });
    // As the advice says: a copy that was made after the server last ran. One that went on has kept its promises itself.
    if (!server.isRunning) {
      rmSync(server.dataDir, { recursive: true });
      cpSync(good, server.dataDir, { recursive: true });
    } else await server.kill(number % 2 === 0 ? "SIGKILL" : "SIGTERM");
    rmSync(good, { recursive: true });
  }
}

/** Snapshot files are none of a server's. */
function serverDamage(seed: number, number: number, directory: string): Damage {
  for (let attempt = 0; ; attempt++) {
    const damage = damageOf(seed + attempt, number, {
      directory,
      snapshot: join(directory, "identity.json"),
    });
    if (damage.part !== "snapshot") return damage;
  }
}

async function judgeServer(cluster: RealCluster, server: RealServer, damage: Damage): Promise<Finding> {
  server.start();
  const state = await eventually(`server ${server.id} takes part or ends`, async () => {
    if (!server.isRunning) return "ended";
    const { header, status } = await server.status();
    const [healthy] = await Promise.all(cluster.others(server).map((other) => other.status()));
    return status.leader !== 0 && header.revision === healthy!.header.revision ? "up" : undefined;
  });
  if (state === "ended") return judgeEnd(await server.ended(), damage);
  const [ours, theirs] = await Promise.all([server, cluster.others(server)[0]!].map(pairsOf));
  // What is damaged may be found only when it is read.
  if (ours === null) return judgeEnd(await server.ended(), damage);
  if (ours !== theirs) return { outcome: "wrong", text: "it does not say what the others say" };
  const isBehind = /truncated \d+ bytes|the end of the log is lost/.test(server.stderr);
  return isBehind
    ? { outcome: "behind", text: "it got what it lacked from the others" }
    : { outcome: "unharmed", text: "it has all" };
}

function judgeEnd({ code, signal, stderr }: Outcome, damage: Damage): Finding {
  const text = `${signal ?? `exit ${code}`}: ${stderr.trimEnd()}`;
  if (signal !== null) return { outcome: "crashed", text };
  return { outcome: code === EXIT_DAMAGED && namesPlace(stderr, damage) ? "refused" : "wrong", text };
}

/** All that a server says for itself, as text; null when it ended over it. */
async function pairsOf(server: RealServer): Promise<string | null> {
  const kv = new KvClient({ servers: [server.address], timeoutMs: 5_000 });
  const pairs: string[] = [];
  const text = ({ key, value, modRevision }: KvPair): string =>
    `${key} ${modRevision} ${value.toString("hex")}`;
  try {
    for await (const pair of kv.scan({ serializable: true })) pairs.push(text(pair));
    return pairs.join("\n");
  } catch (error) {
    if (!(error instanceof KvUnavailableError)) throw error;
    await server.ended();
    return null;
  } finally {
    kv.close();
  }
}
