import {
  KV_RANGE_MAX,
  type KvAccessRes,
  type KvChangeAccessArgs,
  type KvChangeAccessRes,
  type KvChangeMembersArgs,
  type KvChangeMembersRes,
  type KvChangeSettingsArgs,
  type KvChangeSettingsRes,
  type KvCompactArgs,
  type KvCompactRes,
  type KvDeleteArgs,
  type KvDeleteRes,
  type KvGetArgs,
  type KvGetRes,
  type KvHeader,
  type KvListArgs,
  type KvListRes,
  type KvMembersArgs,
  type KvMembersRes,
  type KvMoveLeaderArgs,
  type KvMoveLeaderRes,
  type KvPutArgs,
  type KvPutRes,
  type KvRangeArgs,
  type KvRangeRes,
  type KvReplicasRes,
  KvRole,
  type KvSettingsRes,
  type KvSnapshotHistoryArgs,
  type KvSnapshotHistoryRes,
  type KvSnapshotOpenArgs,
  type KvSnapshotOpenRes,
  type KvSnapshotReadArgs,
  type KvSnapshotReadRes,
  KvStatus,
  type KvStatusRes,
  type KvTxnArgs,
  type KvTxnRes,
  type KvV1Handlers,
  type KvWatchArgs,
  type KvWatchRes,
  kvV1Service,
} from "../../src/kv/gen/kv.ts";
import { unformedKvHandlers } from "../../src/kv/native/handlers/unformed.ts";
import { conditionOf, withoutCondition } from "../../src/kv/protocol/access-condition.ts";
import { SETTINGS } from "../../src/kv/protocol/argument-checks.ts";
import { callHandler, type KvHandlers } from "../../src/kv/protocol/handlers.ts";
import { Access } from "../../src/kv/protocol/model/access.ts";
import { spanMatcher } from "../../src/kv/protocol/model/span-index.ts";
import type { ByteStream, ClientTransport, HostPort } from "../../src/oncrpc/index.ts";
import {
  AuthStat,
  CallRefusal,
  memoryTransport,
  RpcServer,
  RpcTransportError,
} from "../../src/oncrpc/index.ts";
import type { CallContext } from "../../src/oncrpc/procedure.ts";
import { FakeKvStore } from "./fake-kv-store.ts";
import { FakeMembers } from "./fake-members.ts";
import { listAnswer } from "./list-model.ts";

const UNFORMED = unformedKvHandlers(1, "fake");

type Failure = Exclude<KvStatus, typeof KvStatus.KV_OK | typeof KvStatus.KV_CONFLICT>;

/** What a fake server does to a call, instead of carrying it out and answering. */
export type Fault =
  /** Answers with this status, after `delayMs`; the call is carried out where `isApplied`. */
  | {
      readonly kind: "answer";
      readonly status: Failure;
      readonly message: string;
      readonly isApplied?: boolean;
      readonly delayMs?: number;
    }
  /** Never answers. */
  | { readonly kind: "silence"; readonly isApplied: boolean }
  /** Ends the connection instead of answering. */
  | { readonly kind: "hang-up"; readonly isApplied: boolean }
  /** The handler throws, which is SYSTEM_ERR on the wire. */
  | { readonly kind: "throw"; readonly isApplied: boolean }
  /** Denies the call. The default `authStat` means that a permission is missing. */
  | { readonly kind: "deny"; readonly isApplied: false; readonly authStat?: typeof AuthStat.AUTH_BADCRED };

/** Answers with `status`, after `delayMs`; nothing is carried out. */
export function answering(status: Failure, message = "no", delayMs = 0): Fault {
  return { kind: "answer", status, message, delayMs };
}

/** A write as a server saw it. */
export interface SeenWrite {
  readonly session: string;
  readonly sequence: number;
}

/** A KV server with a real map behind it, for tests of clients. It is reached in memory, or over TCP by `listen`. */
export class FakeKvServer
  implements
    Omit<KvV1Handlers, "entries" | "history" | "whoami" | "identity" | "stamps" | "revisionAt" | "log">
{
  readonly id: number;
  readonly store: FakeKvStore;
  readonly membership: FakeMembers;
  /** For the next calls, one each. */
  readonly faults: Fault[] = [];
  /** For each call that finds none in `faults`. */
  standingFault: Fault | undefined;
  /** For each call of one procedure, before all others. */
  readonly faultOf: Map<string, Fault> = new Map();
  /** Nobody can connect. */
  isDown = false;
  /** The number of further connection attempts that time out. */
  connectTimeouts = 0;
  /** It accepts connections and calls, and answers none. */
  isHung = false;
  role: KvRole;
  leader = 1;
  term = 3;
  /** 0: it belongs to none. */
  cluster = 42;
  alarms = 0;
  /** The members that KV_STATUS reports as unreachable. */
  unreachable: readonly number[] = [];
  /** Called before each response to KV_STATUS. */
  onStatus: () => void = () => {};
  storeHash = 77;
  /** The resource `memory`. Undefined for a server of release 1.1.0, which lacks it. */
  ownMemoryBytes: number | undefined = 10_200_000;
  /** How many of how many servers have each write, as KV_REPLICAS says. */
  replicaCount = 3;
  memberCount = 3;
  /** Pairs or keys in one answer to KV_RANGE and KV_LIST. */
  pageSize: number = KV_RANGE_MAX;
  /** Writes in the order in which they came. */
  readonly writes: SeenWrite[] = [];
  /** Names of all procedures called, in order, but for KV_STATUS. */
  readonly calls: string[] = [];
  /** Who gives snapshots. Default: nobody. */
  snapshots: Pick<KvHandlers, "snapshotOpen" | "snapshotRead" | "snapshotHistory"> = UNFORMED;
  readonly createSecret: KvV1Handlers["createSecret"] = (args) => callHandler(UNFORMED, "createSecret", args);
  /** Leases and locks are tried with real servers. */
  readonly leaseGrant: KvV1Handlers["leaseGrant"] = (args) => callHandler(UNFORMED, "leaseGrant", args);
  readonly leaseRenew: KvV1Handlers["leaseRenew"] = (args) => callHandler(UNFORMED, "leaseRenew", args);
  readonly leaseRevoke: KvV1Handlers["leaseRevoke"] = (args) => callHandler(UNFORMED, "leaseRevoke", args);
  readonly leases: KvV1Handlers["leases"] = (args) => callHandler(UNFORMED, "leases", args);
  readonly lock: KvV1Handlers["lock"] = (args) => callHandler(UNFORMED, "lock", args);
  readonly lockWithLimit: KvV1Handlers["lockWithLimit"] = (args) =>
    callHandler(UNFORMED, "lockWithLimit", args);
  readonly lockHolders: KvV1Handlers["lockHolders"] = (args) => callHandler(UNFORMED, "lockHolders", args);
  readonly lockWait: KvV1Handlers["lockWait"] = (args) => callHandler(UNFORMED, "lockWait", args);
  connections = 0;
  /** The oldest revision that can be read. */
  oldest = 0;
  /** Settings of the cluster that somebody has set. */
  readonly limits: Map<number, number> = new Map();
  /** Who may do what; it is told, and not looked at. */
  readonly rights: Access = new Access();
  private rpc: RpcServer;
  private readonly streams = new Set<ByteStream>();

  constructor(id = 1, store: FakeKvStore = new FakeKvStore(), membership: FakeMembers = new FakeMembers(1)) {
    this.id = id;
    this.store = store;
    this.membership = membership;
    this.role = id === 1 ? KvRole.KV_LEADER : KvRole.KV_FOLLOWER;
    this.rpc = new RpcServer({ services: [kvV1Service(this)] });
  }

  /** From now on it is of release 0.1.0, as far as lists go. */
  forgetLists(): void {
    const handlers: FakeKvServer = Object.create(this, { list: { value: undefined } });
    this.rpc = new RpcServer({ services: [kvV1Service(handlers)] });
  }

  /** Reaches this server in memory. */
  transport(target: string): ClientTransport {
    const memory = memoryTransport((stream) => this.accept(stream), { peer: target });
    return {
      target,
      connect: (signal) => {
        if (this.connectTimeouts > 0) {
          this.connectTimeouts -= 1;
          return Promise.reject(new RpcTransportError("CONNECT_TIMEOUT", "no answer within 2000 ms", false));
        }
        if (!this.isDown) return memory.connect(signal);
        const refused = new Error("connect ECONNREFUSED");
        return Promise.reject(Object.assign(refused, { code: "ECONNREFUSED" }));
      },
    };
  }

  /** @returns the address, `host:port` */
  async listen(): Promise<string> {
    const { host, port } = await this.rpc.listen();
    return `${host}:${port}`;
  }

  close(): Promise<void> {
    this.hangUp();
    return this.rpc.close();
  }

  hangUp(): void {
    for (const stream of this.streams) stream.destroy();
    this.streams.clear();
  }

  null(): void | Promise<void> {
    return this.isHung ? new Promise(() => {}) : undefined;
  }

  put(args: KvPutArgs): Promise<KvPutRes> {
    this.saw("KV_PUT", args);
    const run = (): KvPutRes => ({ header: this.header, result: this.store.put(args) });
    return this.carryOut(run, (result) => ({ header: this.header, result }));
  }

  delete(args: KvDeleteArgs): Promise<KvDeleteRes> {
    this.saw("KV_DELETE", args);
    const run = (): KvDeleteRes => ({ header: this.header, result: this.store.delete(args) });
    return this.carryOut(run, (result) => ({ header: this.header, result }));
  }

  get({ key, revision }: KvGetArgs): Promise<KvGetRes> {
    this.saw("KV_GET");
    const run = (): KvGetRes => {
      if (revision > this.store.revision) return { header: this.header, result: FUTURE };
      const pair = this.store.get(key, revision);
      const result = pair === undefined ? NOT_FOUND : { status: KvStatus.KV_OK, pair };
      return { header: this.header, result };
    };
    return this.carryOut(run, (result) => ({ header: this.header, result }));
  }

  range({ start, end, limit, revision }: KvRangeArgs): Promise<KvRangeRes> {
    this.saw("KV_RANGE");
    const run = (): KvRangeRes => {
      const all = this.store.range(start, end, revision);
      const pairs = all.slice(0, Math.min(limit === 0 ? KV_RANGE_MAX : limit, this.pageSize));
      const read = revision === 0 ? this.store.revision : revision;
      const ok = { pairs, more: pairs.length < all.length, revision: read };
      return { header: this.header, result: { status: KvStatus.KV_OK, ok } };
    };
    return this.carryOut(run, (result) => ({ header: this.header, result }));
  }

  /** The fake store has no locks. */
  listData(args: KvListArgs): Promise<KvListRes> {
    return this.list(args);
  }

  list(args: KvListArgs): Promise<KvListRes> {
    this.saw("KV_LIST");
    const run = (): KvListRes => {
      if (args.revision !== 0 && args.revision < this.oldest) {
        const message = `the oldest revision that can be read is ${this.oldest}`;
        return { header: this.header, result: { status: KvStatus.KV_COMPACTED, message } };
      }
      const all = this.store.range(new Uint8Array(0), new Uint8Array(0), args.revision);
      const ok = { ...listAnswer(all, args, this.pageSize), revision: args.revision || this.store.revision };
      return { header: this.header, result: { status: KvStatus.KV_OK, ok } };
    };
    return this.carryOut(run, (result) => ({ header: this.header, result }));
  }

  replicas(): Promise<KvReplicasRes> {
    this.saw("KV_REPLICAS");
    const ok = { replicas: this.replicaCount, members: this.memberCount };
    const run = (): KvReplicasRes => ({ header: this.header, result: { status: KvStatus.KV_OK, ok } });
    return this.carryOut(run, (result) => ({ header: this.header, result }));
  }

  members(_args: KvMembersArgs, { caller }: CallContext): Promise<KvMembersRes> {
    this.saw("KV_MEMBERS");
    const run = (): KvMembersRes => ({
      header: this.header,
      result: { status: KvStatus.KV_OK, ok: this.membership.now },
    });
    // A survey asks for the status on another connection, which a hang-up would hit or miss by chance.
    const hangUp = (): void =>
      this.rpc.closeConnections((one) => (one.caller === caller ? "a fault" : undefined));
    return this.carryOut(run, (result) => ({ header: this.header, result }), hangUp);
  }

  changeMembers({ change }: KvChangeMembersArgs): Promise<KvChangeMembersRes> {
    this.saw("KV_CHANGE_MEMBERS");
    const run = (): KvChangeMembersRes => ({ header: this.header, result: this.membership.change(change) });
    return this.carryOut(run, (result) => ({ header: this.header, result }));
  }

  moveLeader({ server }: KvMoveLeaderArgs): Promise<KvMoveLeaderRes> {
    this.saw("KV_MOVE_LEADER");
    const run = (): KvMoveLeaderRes => ({ header: this.header, result: this.membership.moveLeader(server) });
    return this.carryOut(run, (result) => ({ header: this.header, result }));
  }

  compact({ revision }: KvCompactArgs): Promise<KvCompactRes> {
    this.saw("KV_COMPACT");
    this.oldest = Math.max(this.oldest, revision);
    const ok = { oldest: this.oldest };
    const run = (): KvCompactRes => ({ header: this.header, result: { status: KvStatus.KV_OK, ok } });
    return this.carryOut(run, (result) => ({ header: this.header, result }));
  }

  settings(): Promise<KvSettingsRes> {
    this.saw("KV_SETTINGS");
    const settings = SETTINGS.map((name) => {
      const limit = this.limits.get(name);
      return { setting: { name, limit: limit ?? 0 }, isDefault: limit === undefined, used: name * 1000 };
    });
    const run = (): KvSettingsRes => ({
      header: this.header,
      result: { status: KvStatus.KV_OK, ok: { settings } },
    });
    return this.carryOut(run, (result) => ({ header: this.header, result }));
  }

  changeSettings({ changes }: KvChangeSettingsArgs): Promise<KvChangeSettingsRes> {
    this.saw("KV_CHANGE_SETTINGS");
    const run = (): KvChangeSettingsRes => {
      for (const { name, limit } of changes) this.limits.set(name, limit);
      return { header: this.header, result: { status: KvStatus.KV_OK } };
    };
    return this.carryOut(run, (result) => ({ header: this.header, result }));
  }

  access(): Promise<KvAccessRes> {
    this.saw("KV_ACCESS");
    const { version: rightsVersion, all: rights } = this.rights;
    const run = (): KvAccessRes => ({
      header: this.header,
      result: { status: KvStatus.KV_OK, ok: { rightsVersion, rights } },
    });
    return this.carryOut(run, (result) => ({ header: this.header, result }));
  }

  changeAccess(args: KvChangeAccessArgs): Promise<KvChangeAccessRes> {
    this.saw("KV_CHANGE_ACCESS");
    const run = (): KvChangeAccessRes => ({
      header: this.header,
      result:
        (conditionOf(args) ?? this.rights.version) === this.rights.version
          ? this.rights.change(withoutCondition(args))
          : { status: KvStatus.KV_CONFLICT, message: "the permissions have changed" },
    });
    return this.carryOut(run, (result) => ({ header: this.header, result }));
  }

  txn(args: KvTxnArgs): Promise<KvTxnRes> {
    this.saw("KV_TXN", args);
    const run = (): KvTxnRes => ({ header: this.header, result: this.store.transact(args) });
    return this.carryOut(run, (result) => ({ header: this.header, result }));
  }

  /** It waits for as long as it takes. */
  async watch({ from, spans }: KvWatchArgs): Promise<KvWatchRes> {
    this.saw("KV_WATCH");
    const { store, oldest } = this;
    const refused = await this.carryOut<KvWatchRes | undefined>(
      () => undefined,
      (result) => ({ header: this.header, result }),
    );
    if (refused !== undefined) return refused;
    if (from > 0 && from <= oldest) {
      const message = `the oldest revision that can be read is ${oldest}`;
      return { header: this.header, result: { status: KvStatus.KV_COMPACTED, message } };
    }
    const has = spanMatcher(spans);
    const first = from === 0 ? store.revision + 1 : from;
    while (from > 0 && store.eventsFrom(first, has).length === 0) await store.nextChange();
    const ok = { events: store.eventsFrom(first, has), next: store.revision + 1 };
    return { header: this.header, result: { status: KvStatus.KV_OK, ok } };
  }

  async snapshotHistory(args: KvSnapshotHistoryArgs, context: CallContext): Promise<KvSnapshotHistoryRes> {
    this.saw("KV_SNAPSHOT_HISTORY");
    return callHandler(this.snapshots, "snapshotHistory", args, context);
  }

  async snapshotOpen(args: KvSnapshotOpenArgs, context: CallContext): Promise<KvSnapshotOpenRes> {
    this.saw("KV_SNAPSHOT_OPEN");
    const res = await callHandler(this.snapshots, "snapshotOpen", args, context);
    return this.carryOut(
      () => res,
      (result) => ({ header: this.header, result }),
    );
  }

  async snapshotRead(args: KvSnapshotReadArgs, context: CallContext): Promise<KvSnapshotReadRes> {
    this.saw("KV_SNAPSHOT_READ");
    const res = await callHandler(this.snapshots, "snapshotRead", args, context);
    return this.carryOut(
      () => res,
      (result) => ({ header: this.header, result }),
    );
  }

  async status(): Promise<KvStatusRes> {
    this.saw("KV_STATUS");
    this.onStatus();
    const { role, leader, alarms, storeHash } = this;
    const applied = this.store.revision + 4;
    const members = Array.from({ length: this.memberCount }, (_, index) => ({
      server: index + 1,
      address: `localhost:${9001 + index}`,
      reachable: !this.unreachable.includes(index + 1),
      matchIndex: 0,
    }));
    return {
      header: this.header,
      status: {
        software: "sundial fake",
        role,
        leader,
        lastIndex: applied,
        commitIndex: applied,
        appliedIndex: applied,
        keys: this.store.range(new Uint8Array(0), new Uint8Array(0)).length,
        storeHash,
        sessions: this.store.sessionCount,
        memoryBytes: 12_345_678,
        alarms,
        members,
      },
    };
  }

  metrics: KvV1Handlers["metrics"] = () => ({ header: this.header, metrics: [] });
  readonly resources: KvV1Handlers["resources"] = () => {
    const { header, ownMemoryBytes: used } = this;
    const memory = { name: "memory", limit: 512 << 20, refusing: false, holder: null };
    return { header, resources: used === undefined ? [] : [{ ...memory, used }] };
  };
  readonly roundTrips: KvV1Handlers["roundTrips"] = () => ({ header: this.header, roundTrips: [] });
  readonly storage: KvV1Handlers["storage"] = () => {
    const { header } = this;
    return {
      header,
      storage: {
        cluster: header.cluster,
        lastTerm: header.term,
        lastIndex: this.store.revision + 4,
        obstacle: "",
      },
    };
  };
  readonly clients: KvV1Handlers["clients"] = () => ({
    header: this.header,
    result: { status: KvStatus.KV_OK, ok: { clients: [], omitted: 0 } },
  });

  readonly journal: KvV1Handlers["journal"] = () => ({ header: this.header, lines: [] });

  private get header(): KvHeader {
    return { cluster: this.cluster, server: this.id, term: this.term, revision: this.store.revision };
  }

  private accept(stream: ByteStream): void {
    this.connections += 1;
    this.streams.add(stream);
    this.rpc.serve(stream);
  }

  private saw(procedure: string, write?: KvPutArgs | KvDeleteArgs | KvTxnArgs): void {
    // Clients ask by themselves who answers on a new connection.
    if (procedure !== "KV_STATUS") this.calls.push(procedure);
    if (write === undefined) return;
    const session = Buffer.from(write.session).toString("hex");
    this.writes.push({ session, sequence: write.sequence });
  }

  private fault(): Fault | undefined {
    return this.isHung ? { kind: "silence", isApplied: false } : this.standingFault;
  }

  private async carryOut<Res>(
    run: () => Res,
    refuse: (result: { status: Failure; message: string }) => Res,
    hangUp: () => void = () => this.hangUp(),
  ): Promise<Res> {
    const fault = this.faultOf.get(this.calls.at(-1)!) ?? this.faults.shift() ?? this.fault();
    if (fault === undefined) return run();
    if (fault.isApplied === true) run();
    switch (fault.kind) {
      case "answer":
        if ((fault.delayMs ?? 0) > 0) await new Promise((done) => setTimeout(done, fault.delayMs));
        return refuse({ status: fault.status, message: fault.message });
      case "silence":
        return new Promise(() => {});
      case "hang-up":
        hangUp();
        return new Promise(() => {});
      case "throw":
        throw new Error("the fake server is told to fail");
      case "deny":
        throw new CallRefusal("no right", { authStat: fault.authStat ?? AuthStat.AUTH_TOOWEAK });
    }
  }
}

const NOT_FOUND = { status: KvStatus.KV_NOT_FOUND, message: "there is no such key" } as const;
const FUTURE = {
  status: KvStatus.KV_FUTURE_REVISION,
  message: "the store has not reached that revision",
} as const;

/** Servers over one store, in memory, at the addresses `s1:1`, `s2:1`, … */
export class FakeCluster {
  readonly store: FakeKvStore = new FakeKvStore();
  readonly membership: FakeMembers;
  readonly servers: readonly FakeKvServer[];
  readonly addresses: readonly string[];

  constructor(size = 3) {
    const ids = Array.from({ length: size }, (_, index) => index + 1);
    this.membership = new FakeMembers(size);
    this.servers = ids.map((id) => new FakeKvServer(id, this.store, this.membership));
    this.addresses = ids.map((id) => `s${id}:1`);
  }

  /** The servers are also where `FakeMembers` says: at `localhost:9001`, `localhost:9002`, … */
  readonly transport = ({ host, port }: HostPort): ClientTransport => {
    const server = this.servers[(host === "localhost" ? port - 9000 : Number(host.slice(1))) - 1];
    if (server === undefined) throw new Error(`there is no server ${host}`);
    return server.transport(`${host}:1`);
  };
}
