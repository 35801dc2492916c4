import { join } from "node:path";
import { KvV1Client } from "../../src/kv/gen/kv.ts";
import { KvClient } from "../../src/kv/index.ts";
import { parseAddress, RpcClient, tcpTransport } from "../../src/oncrpc/index.ts";
import { RealServer } from "../../test/support/real-server.ts";
import { SERVERS, VALUE_BYTES } from "../harness/kv-cluster.ts";
import { sleep } from "../harness/poll.ts";
import { workerArgs } from "../harness/workers.ts";
import type { Workspace } from "../harness/workspace.ts";
import { SundialCluster } from "../sundial/sundial-cluster.ts";
import { type LoadedStore, OLD_VERSIONS } from "./plan.ts";
import { CALL_TIMEOUT_MS, type NewMember, portsFrom, START_TIMEOUT_MS, type Subject } from "./subject.ts";

const CLEANING_POLL_MS = 250;

export interface Build {
  readonly name: string;
  /** The directory with `bin/` and `dist/`. */
  readonly root: string;
  readonly memoryMib: number;
  readonly firstPort: number;
}

/** The servers of a build. All builds are driven by this checkout's client. */
export function sundialSubject(build: Build): Subject {
  const { name, root, memoryMib, firstPort } = build;
  return {
    name,
    system: "sundial",
    memoryMib,
    async start(workspace) {
      const ports = portsFrom(firstPort, SERVERS);
      const servers = await SundialCluster.start(workspace, { root, ports, timeoutMs: START_TIMEOUT_MS });
      const addresses = servers.addresses.split(",");
      const atStart = await historyOf(addresses[await servers.leader()]!);
      return {
        servers,
        quietClient(leader) {
          const followers = addresses.filter((address) => address !== leader);
          return [process.execPath, ...workerArgs("fairness-client", [[leader, ...followers].join()])];
        },
        heavyClient: (leader) => [process.execPath, ...workerArgs("large-client", [leader])],
        revision: async (address) => (await historyOf(address)).revision,
        addMember: (leader) => addMember(workspace, build, leader),
        compact: (_leader, store, signal) => compact(addresses, store, atStart.bytes, signal),
      };
    },
  };
}

function withClient<T>(address: string, use: (kv: KvClient) => Promise<T>): Promise<T> {
  const kv = new KvClient({ servers: [address], timeoutMs: CALL_TIMEOUT_MS });
  return use(kv).finally(() => kv.close());
}

async function historyOf(address: string): Promise<{ revision: number; bytes: number }> {
  const rpc = new RpcClient(tcpTransport(parseAddress(address)), { timeoutMs: CALL_TIMEOUT_MS });
  const { header, metrics } = await new KvV1Client(rpc).metrics().finally(() => rpc.close());
  return {
    revision: header.revision,
    bytes: metrics.find(({ name }) => name === "sundial_history_bytes")!.value,
  };
}

async function addMember(
  workspace: Workspace,
  { root, firstPort }: Build,
  leader: string,
): Promise<NewMember> {
  const id = SERVERS + 1;
  const port = firstPort + SERVERS;
  const { dataDir, launch } = workspace.placeFor(`sundial-${id}`);
  await withClient(leader, (kv) => kv.cluster.addMember(`localhost:${port}`, { learner: true }));
  const executable = join(root, "bin", "kv_server");
  const server = new RealServer({ id, port, dataDir, flags: [`--join=${leader}`], executable, launch });
  server.start();
  return {
    address: `127.0.0.1:${port}`,
    dataDir,
    async remove() {
      await server.kill("SIGKILL");
      await withClient(leader, (kv) => kv.cluster.removeMember(id));
    },
  };
}

/**
 * Compacts, and waits until every server's history has shrunk by `oldBytes`, the size of the load's old versions.
 * Each put of the quiet client adds a version meanwhile, which is taken to have the same overhead as the old versions.
 */
async function compact(
  addresses: readonly string[],
  store: LoadedStore,
  oldBytes: number,
  signal: AbortSignal,
): Promise<boolean> {
  const quietVersionBytes = VALUE_BYTES + oldBytes / OLD_VERSIONS - store.valueBytes;
  const before = await historyOf(addresses[0]!);
  await withClient(addresses[0]!, (kv) => kv.compact(store.revision));
  const isClean = async (address: string): Promise<boolean> => {
    const { revision, bytes } = await historyOf(address);
    return bytes <= before.bytes - oldBytes + (revision - before.revision) * quietVersionBytes;
  };
  while (!signal.aborted) {
    if ((await Promise.all(addresses.map(isClean))).every(Boolean)) return true;
    await sleep(CLEANING_POLL_MS);
  }
  return false;
}
