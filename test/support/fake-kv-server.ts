import { KV_RANGE_MAX, KvRole, KvStatus, kvV1Service } from "../../src/kv/gen/kv.ts";
import { callHandler, type KvHandlers } from "../../src/kv/protocol/handlers.ts";
import { type ArgsOf, type KvName, NAMES, PROCEDURES, type ResOf } from "../../src/kv/protocol/procedures.ts";
import type { CallContext, ClientTransport, HostPort } from "../../src/oncrpc/index.ts";
import * as rpc from "../../src/oncrpc/index.ts";
import { BackingServer } from "./backing-server.ts";
import { callContext } from "./call-context.ts";
import { FakeMembers } from "./fake-members.ts";

type Failure = Exclude<KvStatus, typeof KvStatus.KV_OK | typeof KvStatus.KV_CONFLICT>;

/** A replacement for a call's response. With `isApplied`, the real server executes the call first. */
export type Fault =
  | { kind: "answer"; status: Failure; message: string; isApplied?: boolean; delayMs?: number }
  /** The server never responds, closes its connections, or responds with SYSTEM_ERR. */
  | { kind: "silence" | "hang-up" | "throw"; isApplied: boolean }
  /** Denies the call. The default `authStat` means that a permission is missing. */
  | { kind: "deny"; isApplied: false; authStat?: typeof rpc.AuthStat.AUTH_BADCRED };

export function answering(status: Failure, message = "no", delayMs = 0): Fault {
  return { kind: "answer", status, message, delayMs };
}

type Handlers = { [N in KvName]: (args: HandlerArgs<N>) => ResOf<N> | Promise<ResOf<N>> };
type HandlerArgs<N extends KvName> = ArgsOf<N> extends object ? ArgsOf<N> : ArgsOf<N> | CallContext;
type Scripts = { [N in KvName]?: (args: ArgsOf<N>, context: CallContext) => object | Promise<object> };

/** The constructor adds a handler for each procedure. A test can replace or wrap it. */
export interface FakeKvServer extends Omit<Handlers, "put"> {}

/** Scripted faults and a scripted role in front of a real server, which supplies all other results. */
// biome-ignore lint/suspicious/noUnsafeDeclarationMerging: the constructor assigns every member of the interface
export class FakeKvServer {
  readonly id: number;
  readonly store: BackingServer;
  readonly membership: FakeMembers;
  /** A call gets the fault of its procedure, or else the next of `faults`, or else the standing fault. */
  readonly faultOf: Map<`KV_${string}`, Fault> = new Map();
  readonly faults: Fault[] = [];
  standingFault: Fault | undefined;
  /** Whether the server refuses new connections. `hangUp` closes the existing ones. */
  isDown = false;
  /** Whether the server responds only to requests for its status and reports. */
  isHung = false;
  /** The number of further connection attempts that time out. */
  connectTimeouts = 0;
  /** The maximum number of keys in a response to KV_RANGE or KV_LIST. */
  pageSize: number = KV_RANGE_MAX;
  /** Serves snapshots from another store, so that the servers of a cluster can differ. */
  snapshots: Partial<KvHandlers> | undefined;

  // The role and health that the server reports.
  role: KvRole;
  leader = 1;
  term = 3;
  cluster = 42;
  alarms = 0;
  storeHash = 77;
  replicaCount = 3;
  memberCount = 3;
  unreachable: readonly number[] = [];
  /** The resource `memory`, or undefined to report none. */
  ownMemoryBytes: number | undefined = 10_200_000;
  onStatus: () => void = () => {};

  // The traffic that the server has received, without pings and requests for its status and reports.
  readonly calls: string[] = [];
  readonly writes: { readonly session: string; readonly sequence: number }[] = [];
  connections = 0;

  private readonly server: rpc.RpcServer;

  constructor(id = 1, store: BackingServer = new BackingServer(), members: FakeMembers = new FakeMembers(1)) {
    this.id = id;
    this.store = store;
    this.membership = members;
    this.role = id === 1 ? KvRole.KV_LEADER : KvRole.KV_FOLLOWER;
    for (const name of NAMES) Object.assign(this, { [name]: this[name] ?? this.handle.bind(this, name) });
    this.server = new rpc.RpcServer({ services: [kvV1Service(this)] });
  }

  /** This handler is a method, so that a subclass can override it. */
  put(args: ArgsOf<"put">): Promise<ResOf<"put">> {
    return this.handle("put", args) as Promise<ResOf<"put">>;
  }

  /** Compacts the history before this revision. */
  set oldest(revision: number) {
    this.store.machine.store.compact(revision);
  }

  /** Makes KV_LIST unavailable. */
  forgetLists(): void {
    Object.assign(this, { list: undefined, listData: undefined });
  }

  /** Returns a transport that reaches this server in memory. */
  transport(target: string): ClientTransport {
    const memory = rpc.memoryTransport((stream) => this.server.serve(stream), { peer: target });
    const connect: ClientTransport["connect"] = async (signal) => {
      if (this.connectTimeouts-- > 0)
        throw new rpc.RpcTransportError("CONNECT_TIMEOUT", "no answer within 2000 ms", false);
      if (this.isDown) throw Object.assign(new Error("connect ECONNREFUSED"), { code: "ECONNREFUSED" });
      this.connections += 1;
      return memory.connect(signal);
    };
    return { target, connect };
  }

  /** Listens on TCP, and returns the address as `host:port`. */
  async listen(): Promise<string> {
    await this.store.start();
    const { host, port } = await this.server.listen();
    return `${host}:${port}`;
  }

  close(): Promise<void> {
    this.hangUp();
    return this.server.close();
  }

  /** Closes one caller's connection, or all connections. */
  hangUp(only?: CallContext): void {
    this.server.closeConnections(({ caller }) => (!only || only.caller === caller ? "a fault" : undefined));
  }

  private async handle<N extends KvName>(
    name: N,
    args: ArgsOf<N>,
    context = callContext(),
  ): Promise<unknown> {
    if (name === "null") return this.isHung ? new Promise(() => {}) : undefined;
    const fault = this.recordAndFindFault(name, args);
    if (fault === undefined) return this.withHeader(await this.execute(name, args, context));
    if (fault.isApplied) await this.execute(name, args, context);
    if (fault.kind === "throw") throw new Error("a scripted failure");
    if (fault.kind === "deny")
      throw new rpc.CallRefusal("no right", { authStat: fault.authStat ?? rpc.AuthStat.AUTH_TOOWEAK });
    // A client that lists the members requests their status on other connections, which must stay open.
    if (fault.kind === "hang-up") this.hangUp(name === "members" ? context : undefined);
    if (fault.kind !== "answer") return new Promise(() => {});
    if (fault.delayMs) await new Promise((resolve) => setTimeout(resolve, fault.delayMs));
    return this.withHeader({ result: { status: fault.status, message: fault.message } });
  }

  private recordAndFindFault(name: KvName, args: unknown): Fault | undefined {
    const { call, isRefusable = true } = PROCEDURES[name];
    // The responses of these procedures have no status that could report a failure.
    if (!isRefusable) return undefined;
    this.calls.push(call.name);
    const { session, sequence = 0 } = (args ?? {}) as Partial<ArgsOf<"put">>;
    if (session) this.writes.push({ session: Buffer.from(session).toString("hex"), sequence });
    const standing = this.isHung ? ({ kind: "silence", isApplied: false } as const) : this.standingFault;
    return this.faultOf.get(call.name as `KV_${string}`) ?? this.faults.shift() ?? standing;
  }

  private async execute<N extends KvName>(name: N, args: ArgsOf<N>, context: CallContext): Promise<unknown> {
    if (this.snapshots !== undefined && name.startsWith("snapshot"))
      return callHandler(this.snapshots as KvHandlers, name, args, context);
    return this.scripts[name]?.(args, context) ?? this.store.call(name, args, context);
  }

  private withHeader(response: unknown): object {
    const header = { cluster: this.cluster, server: this.id, term: this.term, revision: this.store.revision };
    return Object.assign({}, response, { header });
  }

  private paged<Args extends { readonly limit: number }>(args: Args): Args {
    return { ...args, limit: Math.min(args.limit || this.pageSize, this.pageSize) };
  }

  /** The scripted length of the log, which does not depend on the real server's internal entries. */
  private get lastIndex(): number {
    return this.store.revision + 4;
  }

  /** The procedures whose responses depend on the script. */
  private readonly scripts: Scripts = {
    range: (args, context) => this.store.call("range", this.paged(args), context),
    list: (args, context) => this.store.call("list", this.paged(args), context),
    listData: (args, context) => this.store.call("listData", this.paged(args), context),
    // The real server does not know the scripted id of the cluster.
    watch: (args, context) => this.store.call("watch", { ...args, cluster: 0 }, context),
    members: () => succeeded(this.membership.now),
    changeMembers: ({ change }) => ({ result: this.membership.change(change) }),
    changeMembersSince: ({ change }) => ({ result: this.membership.change(change) }),
    moveLeader: ({ server }) => ({ result: this.membership.moveLeader(server) }),
    replicas: () => succeeded({ replicas: this.replicaCount, members: this.memberCount }),
    storage: () => ({
      storage: { cluster: this.cluster, lastTerm: this.term, lastIndex: this.lastIndex, obstacle: "" },
    }),
    resources: () => {
      const memory = { name: "memory", limit: 512 << 20, refusing: false, holder: null };
      return { resources: this.ownMemoryBytes ? [{ ...memory, used: this.ownMemoryBytes }] : [] };
    },
    status: () => {
      this.onStatus();
      const { role, leader, alarms, storeHash, lastIndex } = this;
      const { members } = new FakeMembers(this.memberCount, this.unreachable).now;
      const log = { lastIndex, commitIndex: lastIndex, appliedIndex: lastIndex };
      const process = { software: "sundial fake", memoryBytes: 12_345_678 };
      const counts = { keys: this.store.keyCount, sessions: this.store.sessionCount };
      return { status: { ...counts, ...log, ...process, role, leader, alarms, storeHash, members } };
    },
  };
}

function succeeded(ok: object): object {
  return { result: { status: KvStatus.KV_OK, ok } };
}

/** Fake servers in front of one real server. Server N has the addresses `sN:1` and `localhost:900N`, in memory. */
export class FakeCluster {
  readonly store: BackingServer = new BackingServer();
  readonly membership: FakeMembers;
  readonly servers: readonly FakeKvServer[];
  readonly addresses: readonly string[];

  constructor(size = 3) {
    this.membership = new FakeMembers(size);
    this.addresses = Array.from({ length: size }, (_, index) => `s${index + 1}:1`);
    this.servers = this.addresses.map((_, index) => new FakeKvServer(index + 1, this.store, this.membership));
  }

  readonly transport = ({ host, port }: HostPort): ClientTransport => {
    const server = this.servers[(host === "localhost" ? port - 9000 : Number(host.slice(1))) - 1];
    if (server === undefined) throw new Error(`there is no server ${host}`);
    return server.transport(`${host}:1`);
  };
}
