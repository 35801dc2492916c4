import { type KvPutArgs, KvStatus, KvV1Client, KvWhen } from "../../../src/kv/gen/kv.ts";
import { eventually } from "../../support/eventually.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";

/** More than a segment, and more than a server writes between two checkpoints. */
const FILLING_MIB = 18;

/** With conditions that do not hold, large values never become records: the log gets longer, and nothing else. */
const FILLING: KvPutArgs = {
  session: Buffer.alloc(8),
  sequence: 1,
  key: Buffer.from("never"),
  value: Buffer.alloc(1 << 20),
  condition: { when: KvWhen.KV_IF_REVISION, modRevision: Number.MAX_SAFE_INTEGER },
};

/** Lets the log go on in another segment; servers with `--log-retain-mib=1` cut off what was before. */
export async function fillLog(cluster: RealCluster): Promise<void> {
  const rpc = (await cluster.leader()).connect(60_000);
  const client = new KvV1Client(rpc);
  const isFilled = async (): Promise<true | undefined> =>
    (await client.put(FILLING)).result.status === KvStatus.KV_CONFLICT ? true : undefined;
  for (let i = 0; i < FILLING_MIB; i++) await eventually("the log gets longer", isFilled);
  rpc.close();
}

/**
 * A server is down while the others cut off what it lacks; it comes back, and gets a snapshot.
 * @param executable  what it is when it comes back
 */
export async function leaveBehind(
  cluster: RealCluster,
  server: RealServer,
  executable?: string,
): Promise<void> {
  await server.kill("SIGKILL");
  await fillLog(cluster);
  server.executable = executable ?? server.executable;
  server.start();
  await server.line(/has the snapshot from server/);
}
