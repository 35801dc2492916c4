import { EtcdServer } from "../../test/support/etcd-server.ts";
import { SERVERS } from "../harness/kv-cluster.ts";
import { poll } from "../harness/poll.ts";
import { runProgram } from "../harness/run-program.ts";
import type { Workspace } from "../harness/workspace.ts";
import { EtcdCluster } from "../peers/etcd/etcd-cluster.ts";
import { buildEtcdLoad } from "../peers/etcd/etcd-load.ts";
import { etcdProgram } from "../peers/etcd/etcd-program.ts";
import { CALL_TIMEOUT_MS, type NewMember, portsFrom, START_TIMEOUT_MS, type Subject } from "./subject.ts";

/** The default quota is too small. With the default snapshot count, a start can hold 500 MB of the load's log in memory. */
const SETTINGS = { ETCD_QUOTA_BACKEND_BYTES: String(32 * 2 ** 30), ETCD_SNAPSHOT_COUNT: "4000" };

interface Member {
  readonly ID: string;
  /** A member that has never started has no name. */
  readonly name?: string;
  readonly peerURLs: readonly [string];
}

/** @param tools  the workspace in which etcd's client is built */
export async function etcdSubject(tools: Workspace, memoryMib: number, firstPort: number): Promise<Subject> {
  const etcd = await etcdProgram(tools);
  const client = await buildEtcdLoad(tools);
  const version = /etcd Version: (\S+)/.exec(await runProgram(tools, etcd, ["--version"]))![1];
  const ports = portsFrom(firstPort, 2 * SERVERS);
  Object.assign(process.env, SETTINGS);
  return {
    name: `etcd ${version}`,
    system: "etcd",
    memoryMib,
    async start(workspace) {
      const servers = await EtcdCluster.start(workspace, etcd, client.program, {
        ports,
        timeoutMs: START_TIMEOUT_MS,
      });
      return {
        servers,
        quietClient: (leader) => servers.worker(leader, "fairness"),
        heavyClient: (leader) => servers.worker(leader, "large"),
        async revision(address) {
          const { header } = await post<{ header: { revision: string } }>(address, "maintenance/status", {});
          return Number(header.revision);
        },
        addMember: (leader) => addMember(workspace, etcd, leader, firstPort + ports.length),
        async compact(leader, { revision }, signal) {
          try {
            await post(leader, "kv/compaction", { revision, physical: true }, signal);
          } catch (error) {
            if (!signal.aborted) throw error;
          }
          return !signal.aborted;
        },
      };
    },
  };
}

/** Calls etcd's JSON gateway. */
export async function post<T>(
  address: string,
  path: string,
  body: object,
  signal: AbortSignal = AbortSignal.timeout(CALL_TIMEOUT_MS),
): Promise<T> {
  const response = await fetch(`http://${address}/v3/${path}`, {
    method: "POST",
    body: JSON.stringify(body),
    signal,
  });
  if (!response.ok) throw new Error(`etcd's ${path}: ${await response.text()}`);
  return (await response.json()) as T;
}

async function addMember(
  workspace: Workspace,
  etcd: string,
  leader: string,
  port: number,
): Promise<NewMember> {
  const name = `etcd-${SERVERS + 1}`;
  const address = `127.0.0.1:${port}`;
  const peerUrl = `http://127.0.0.1:${port + 1}`;
  // etcd refuses a new member until the others have been connected for five seconds.
  const { member, members } = await poll("etcd: a new member", CALL_TIMEOUT_MS, () =>
    post<{ member: Member; members: Member[] }>(leader, "cluster/member/add", {
      peerURLs: [peerUrl],
      isLearner: true,
    }),
  );
  const flags = ["--initial-cluster-state=existing", "--log-level=error"];
  const server = new EtcdServer(
    { ...workspace.placeFor(name), name, url: `http://${address}`, peerUrl, flags, executable: etcd },
    members.map((each) => ({ name: each.name ?? name, peerUrl: each.peerURLs[0] })),
  );
  server.start();
  return {
    address,
    dataDir: server.dataDir,
    async remove() {
      await server.kill("SIGKILL");
      await post(leader, "cluster/member/remove", { ID: member.ID });
    },
  };
}
