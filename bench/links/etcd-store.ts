import { execFileSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { EtcdConnection } from "../../src/kv/etcd/connection.ts";
import { pairOf } from "../../src/kv/etcd/pair.ts";
import { MEMBER_STATUS, type Method, TXN, WATCH } from "../../src/kv/etcd/protocol.ts";
import { realClock } from "../../src/kv/front/real-ports.ts";
import type { Done__Output } from "../../src/kv/gen/etcd.ts";
import { type RunningProgram, start } from "../../test/support/child-programs.ts";
import {
  ETCD,
  type EtcdServer,
  type EtcdServerOptions,
  etcdServers,
} from "../../test/support/etcd-server.ts";
import { eventually } from "../../test/support/eventually.ts";
import { type CertificateFolders, certificatesFor } from "../../test/support/network/linked-cluster.ts";
import type { VirtualHost } from "../../test/support/network/virtual-network.ts";
import { scratchDirectory } from "../../test/support/scratch-directory.ts";
import { byRole, CALL_TIMEOUT_MS, type LinkedStore, LOCK_TTL_MS, type Role } from "./linked-store.ts";

const ENVELOPE = { token: "", needsLeader: false };

/** Returns the first line of etcd's version report, such as "etcd Version: 3.7.5". */
export function etcdVersion(): string {
  return execFileSync(ETCD, ["--version"], { encoding: "utf8" }).split("\n")[0]!;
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
  const servers = etcdServers(hosts.map((host) => serverOptions(host, certs)));
  const members = servers.map((server) => new EtcdMember(server, certs));
  try {
    for (const server of servers) server.start();
    return await body(members);
  } finally {
    await Promise.all(members.map((member) => member.remove()));
  }
}

function serverOptions({ address, wrapper }: VirtualHost, certs: CertificateFolders): EtcdServerOptions {
  return {
    name: address,
    url: `https://${address}:2379`,
    peerUrl: `https://${address}:2380`,
    dataDir: scratchDirectory(),
    wrapper,
    flags: [
      // This is the default since etcd 3.5. Without it, a restarted member can force an election.
      "--pre-vote",
      ...["--", "--peer-"].flatMap((prefix) => [
        `${prefix}client-cert-auth`,
        `${prefix}trusted-ca-file=${certs.server}/ca.crt`,
        `${prefix}cert-file=${certs.server}/server.crt`,
        `${prefix}key-file=${certs.server}/server.key`,
      ]),
    ],
  };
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
      const holder = follower.startEtcdctl("lock", `--ttl=${LOCK_TTL_MS / 1000}`, "lock");
      const key = await eventually("etcdctl takes the lock", () => /^(.+)\n/.exec(holder.stdout())?.[1]);
      return async () =>
        holder.process.exitCode === null && (await leader.get(key, { serializable: false })) !== undefined;
    },
    backupCommand: (file) => leader.etcdctl("snapshot", "save", file),
    term: async () => Number((await leader.call(MEMBER_STATUS, {})).header?.raftTerm),
    killLaggard: () => laggard.server.kill("SIGKILL"),
    startLaggard: () => laggard.server.start(),
    laggardHas: async (key) => (await laggard.get(key, { serializable: true })) !== undefined,
  };
}

/** An etcd server with mutual TLS, and a gRPC client for it. */
class EtcdMember {
  readonly connection: EtcdConnection;
  readonly watches: EtcdConnection;
  readonly server: EtcdServer;
  private readonly clientCerts: string;
  private readonly clients: RunningProgram[] = [];

  constructor(server: EtcdServer, certs: CertificateFolders) {
    this.server = server;
    const read = (name: string): Buffer => readFileSync(join(certs.client, name));
    const tls = { ca: read("ca.crt"), cert: read("client.crt"), key: read("client.key") };
    this.connection = new EtcdConnection(server.url, tls, realClock, 64 << 20);
    this.watches = new EtcdConnection(server.url, tls, realClock, 256 << 20);
    this.clientCerts = certs.client;
  }

  /** Starts an etcdctl that runs until the member is removed. */
  startEtcdctl(...args: readonly string[]): RunningProgram {
    const program = start(this.etcdctl(...args));
    this.clients.push(program);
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

  async remove(): Promise<void> {
    this.connection.close();
    this.watches.close();
    for (const program of [...this.clients, ...this.server.runs]) {
      program.process.kill("SIGKILL");
      await program.ended;
    }
    rmSync(this.server.dataDir, { recursive: true, force: true });
  }
}
