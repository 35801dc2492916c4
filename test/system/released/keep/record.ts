/** Records what a kept package writes and prints: `record.ts VERSION`. `main.ts` runs it, and it enters a private network. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { seatsFrom9001, withCluster } from "../../../support/real-cluster.ts";
import { isolateEnvironment } from "../../../support/user-settings.ts";
import { runTasks } from "../../compatibility/tasks/run-tasks.ts";
import { Release } from "../release.ts";
import { converse } from "../transcript.ts";
import { COMMANDS } from "./commands.ts";
import { recordBroken } from "./record-broken.ts";
import { recordData } from "./record-data.ts";
import { recordFiles } from "./record-files.ts";
import { recordGateway } from "./record-gateway.ts";
import { recordHttp } from "./record-http.ts";
import { recordUpgraded, recordUsed } from "./record-used.ts";

isolateEnvironment();

/** Records the output of the release's `kv_client` with its own servers. */
async function recordTranscript(release: Release): Promise<void> {
  const executable = await release.program("kv_server");
  const kvClient = await release.program("kv_client");
  await withCluster({ executable, seats: seatsFrom9001() }, async (cluster) => {
    const exchanges = await converse(cluster, kvClient, COMMANDS);
    writeFileSync(release.transcriptFile, JSON.stringify(exchanges));
  });
}

async function recordTasks(release: Release): Promise<void> {
  const build = await release.package();
  const [native, etcd] = await Promise.all([runTasks(build, "native"), runTasks(build, "etcd")]);
  writeFileSync(release.tasksFile, JSON.stringify({ native, etcd }));
}

async function record(release: Release): Promise<void> {
  const data = join(release.kept, "data");
  rmSync(data, { recursive: true, force: true });
  mkdirSync(data);
  await recordTranscript(release);
  await recordTasks(release);
  await recordHttp(release);
  await recordFiles(release);
  await recordGateway(release);
  await recordData(release, data);
  await recordUsed(release, data);
  await recordUpgraded(release, data);
  await recordBroken(release);
}

const release = new Release(process.argv[2]!);
const lack = release.enterNamespaces();
if (lack !== undefined) throw new Error(lack);
await record(release);
