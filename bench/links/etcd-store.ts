import { execFileSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { EtcdConnection } from "../../src/kv/etcd/connection.ts";
import { pairOf } from "../../src/kv/etcd/pair.ts";
import { MEMBER_STATUS, type Method, TXN, WATCH } from "../../src/kv/etcd/protocol.ts";
import { realClock } from "../../src/kv/front/real-ports.ts";
import type { Done__Output } from "../../src/kv/gen/etcd.ts";
import { type RunningProgram, start } from "../../test/support/child-programs.ts";
import { eventually } from "../../test/support/eventually.ts";
import { type CertificateFolders, certificatesFor } from "../../test/support/network/linked-cluster.ts";
import type { VirtualHost } from "../../test/support/network/virtual-network.ts";
import { scratchDirectory } from "../../test/support/scratch-directory.ts";
import { byRole, CALL_TIMEOUT_MS, type LinkedStore, LOCK_TTL_MS, type Role } from "./linked-store.ts";

const ENVELOPE = { token: "", needsLeader: false };
const ETCD_PROGRAM = process.env["SUNDIAL_ETCD"] ?? "etcd";

/** Returns the first line of etcd's version report, such as "etcd Version: 3.7.5". */
export function etcdVersion(): string {
  return execFileSync(ETCD_PROGRAM, ["--version"], { encoding: "utf8" }).split("\n")[0]!;
}

/** Runs `body` with an etcd cluster that has one member on each host. */
export function withEtcdStore<T>(
  hosts: readonly VirtualHost[],
  body: (store: LinkedStore) => Promise<T>,
): Promise<T> {
  return withEtcdMembers(hosts, async (members) => {
    const leaderIndex = await leaderIndexOf(members);
    return body(etcdStore(byRole(members, leaderIndex), byRole(hosts, leaderIndex)));
  });
}

/** Like `withEtcdStore`, but passes the members themselves, and does not wait for a leader. */
export async function withEtcdMembers<T>(
  hosts: readonly VirtualHost[],
  body: (members: readonly EtcdMember[]) => Promise<T>,
): Promise<T> {
  const certs = certificatesFor(hosts);
  const members = hosts.map((host) => new EtcdMember(host, hosts, certs));
  try {
    for (const member of members) member.start();
    return await body(members);
  } finally {
    await Promise.all(members.map((member) => member.remove()));
  }
}

/** Waits until all members agree on a leader. */
export function leaderIndexOf(members: readonly EtcdMember[]): Promise<number> {
  return eventually("etcd elects a leader", async () => {
    const reports = await Promise.all(members.map((member) => member.call(MEMBER_STATUS, {})));
    const index = reports.findIndex(({ header }) =>
      reports.every(({ leader }) => leader === header?.memberId),
    );
    return index < 0 ? undefined : index;
  });
}

function etcdStore(members: Record<Role, EtcdMember>, hosts: LinkedStore["hosts"]): LinkedStore {
  const { leader, follower, laggard } = members;
  return {
    hosts,
    put: (at, key, value) => members[at].put(key, value),
    get: (at, key) => members[at].get(key, { serializable: false }),
    async *watch(prefix, signal) {
      const create = { key: Buffer.from(prefix), rangeEnd: Buffer.from(`${prefix}\xff`), startRevision: 1 };
      for await (const { events } of follower.watches.stream(WATCH, [{ create }], ENVELOPE, signal)) {
        for (const { kv } of events) yield Buffer.from(pairOf(kv).key).toString();
      }
    },
    async lock() {
      const holder = follower.start(follower.etcdctl("lock", `--ttl=${LOCK_TTL_MS / 1000}`, "lock"));
      const key = await eventually("etcdctl takes the lock", () => /^(.+)\n/.exec(holder.stdout())?.[1]);
      return async () =>
        holder.process.exitCode === null && (await leader.get(key, { serializable: false })) !== undefined;
    },
    backupCommand: (file) => leader.etcdctl("snapshot", "save", file),
    term: async () => Number((await leader.call(MEMBER_STATUS, {})).header?.raftTerm),
    killLaggard: () => laggard.kill(),
    startLaggard: () => void laggard.start(),
    laggardHas: async (key) => (await laggard.get(key, { serializable: true })) !== undefined,
  };
}

/** An etcd server with mutual TLS, and a gRPC client for it. */
class EtcdMember {
  readonly connection: EtcdConnection;
  readonly watches: EtcdConnection;
  private readonly dataDir = scratchDirectory();
  private readonly serverCommand: readonly string[];
  private readonly clientCerts: string;
  private readonly programs: RunningProgram[] = [];

  constructor(host: VirtualHost, hosts: readonly VirtualHost[], certs: CertificateFolders) {
    const url = `https://${host.address}:2379`;
    const peerUrl = ({ address }: VirtualHost): string => `https://${address}:2380`;
    const read = (name: string): Buffer => readFileSync(join(certs.client, name));
    const tls = { ca: read("ca.crt"), cert: read("client.crt"), key: read("client.key") };
    this.connection = new EtcdConnection(url, tls, realClock, 64 << 20);
    this.watches = new EtcdConnection(url, tls, realClock, 256 << 20);
    this.clientCerts = certs.client;
    this.serverCommand = [
      ...host.wrapper,
      ETCD_PROGRAM,
      `--name=${host.address}`,
      `--data-dir=${this.dataDir}`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=${peerUrl(host)}`,
      `--initial-advertise-peer-urls=${peerUrl(host)}`,
      `--initial-cluster=${hosts.map((member) => `${member.address}=${peerUrl(member)}`).join()}`,
      // This is the default since etcd 3.5. Without it, a restarted member can force an election.
      "--pre-vote",
      ...["--", "--peer-"].flatMap((prefix) => [
        `${prefix}client-cert-auth`,
        `${prefix}trusted-ca-file=${certs.server}/ca.crt`,
        `${prefix}cert-file=${certs.server}/server.crt`,
        `${prefix}key-file=${certs.server}/server.key`,
      ]),
    ];
  }

  /** Starts the server, or another program that is killed with it. */
  start(command: readonly string[] = this.serverCommand): RunningProgram {
    const program = start(command);
    this.programs.push(program);
    return program;
  }

  etcdctl(...args: readonly string[]): string[] {
    const certs = this.clientCerts;
    const tls = [`--cacert=${certs}/ca.crt`, `--cert=${certs}/client.crt`, `--key=${certs}/client.key`];
    return ["etcdctl", `--endpoints=${this.connection.url}`, ...tls, ...args];
  }

  call<Request, Response extends Done__Output>(
    method: Method<Request, Response>,
    request: Request,
  ): Promise<Response> {
    return this.connection.ask(method, request, ENVELOPE, CALL_TIMEOUT_MS);
  }

  put(key: string, value: Buffer): Promise<unknown> {
    return this.call(TXN, { success: [{ put: { key: Buffer.from(key), value } }] });
  }

  async get(key: string, { serializable }: { serializable: boolean }): Promise<Uint8Array | undefined> {
    const { responses } = await this.call(TXN, {
      success: [{ range: { key: Buffer.from(key), serializable } }],
    });
    const pair = responses[0]?.range?.kvs[0];
    return pair && pairOf(pair).value;
  }

  signal(signal: NodeJS.Signals): void {
    for (const program of this.programs) program.process.kill(signal);
  }

  async kill(): Promise<void> {
    for (const program of this.programs.splice(0)) {
      program.process.kill("SIGKILL");
      await program.ended;
    }
  }

  async remove(): Promise<void> {
    this.connection.close();
    this.watches.close();
    await this.kill();
    rmSync(this.dataDir, { recursive: true, force: true });
  }
}
