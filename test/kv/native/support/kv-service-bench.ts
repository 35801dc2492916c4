import { realRandom } from "../../../../src/kv/front/real-ports.ts";
import { NO_REPORTS } from "../../../../src/kv/front/reports.ts";
import { WatcherSlots } from "../../../../src/kv/front/watcher-slots.ts";
import {
  KV_ALARM_DISK_FULL,
  KV_ALARM_MEMORY_FULL,
  KV_ALARM_SNAPSHOT,
  type KvConsistency,
  type KvDeleteArgs,
  type KvHeader,
  type KvPutArgs,
  type KvRangeArgs,
  KvStatus,
  type KvStatusRes,
  type KvWatchArgs,
  KvWhen,
  kvStatusResCodec,
} from "../../../../src/kv/gen/kv.ts";
import { kvHandlers } from "../../../../src/kv/native/handlers/kv-service.ts";
import { Searches } from "../../../../src/kv/native/handlers/searches.ts";
import { foundingCluster } from "../../../../src/kv/native/members/cluster.ts";
import { Membership } from "../../../../src/kv/native/members/membership.ts";
import type { Reached } from "../../../../src/kv/native/node/background/checkpointer.ts";
import { ChangeWaiters } from "../../../../src/kv/native/node/change-waiters.ts";
import { GrowthGate } from "../../../../src/kv/native/node/growth-gate.ts";
import type { ServerHealth } from "../../../../src/kv/native/node/health/server-health.ts";
import { LeaseCapacity } from "../../../../src/kv/native/node/lease-capacity.ts";
import { Quota } from "../../../../src/kv/native/node/quota.ts";
import type { ReplicaCount } from "../../../../src/kv/native/node/replica-counter.ts";
import { StateMemory } from "../../../../src/kv/native/node/state-memory.ts";
import type { WriteAnswer } from "../../../../src/kv/native/node/write-queue.ts";
import { ClientSnapshots } from "../../../../src/kv/native/snapshots/for-clients.ts";
import { BEGINNING_MS } from "../../../../src/kv/native/state/limits.ts";
import { openStateMachine } from "../../../../src/kv/native/state/open-state-machine.ts";
import type { StateMachine } from "../../../../src/kv/native/state/state-machine.ts";
import { MemoryAccount } from "../../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../../src/kv/platform/memory-plan.ts";
import type { KvHandlers } from "../../../../src/kv/protocol/handlers.ts";
import { healthOf } from "../../../../src/kv/protocol/health.ts";
import { type ArgsOf, type KvName, PROCEDURES } from "../../../../src/kv/protocol/procedures.ts";
import { statusText } from "../../../../src/kv/protocol/refusal.ts";
import { encodeResult } from "../../../../src/oncrpc/late-result.ts";
import type { CallContext, Procedure } from "../../../../src/oncrpc/procedure.ts";
import type { RaftStatus } from "../../../../src/raft/index.ts";
import { decodeXdr, encodeXdr } from "../../../../src/xdr/index.ts";
import { callContext } from "../../../support/call-context.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";
import { refused } from "../../../support/write-results.ts";
import { AMPLE_MEMORY } from "./defaults.ts";
import { StubLine } from "./stub-line.ts";
import { warmReads } from "./warm-reads.ts";

const MEMBERS = [1, 2, 3].map((server) => ({ server, incarnation: server, address: `s${server}:9` }));
const CLUSTER = foundingCluster(55, MEMBERS);

/** The service of server 1, with the parts around it in the hands of the test. */
export class KvServiceBench {
  readonly machine: StateMachine = openStateMachine(new MemoryRecordStore());
  readonly line: StubLine = new StubLine();
  readonly clock: SimulatedClock = new SimulatedClock();
  role: RaftStatus["role"] = "leader";
  leader = 1;
  passes = true;
  /** Called when a reader has passed, for what happens meanwhile. */
  onPass = (): void => {};
  answer: WriteAnswer = refused(KvStatus.KV_BUSY);
  count: ReplicaCount | null = { replicas: 3, members: 3 };
  /** What a checkpoint that a snapshot waits for comes to, besides what it does. */
  reached: Reached = "reached";
  diskFull = false;
  /** What V8 allows the heap to grow to. */
  keyMemoryBytes: number = Number.POSITIVE_INFINITY;
  leaseMemoryBytes: number = Number.POSITIVE_INFINITY;
  fetching = false;
  readonly submitted: {
    readonly proc: number;
    readonly exactlyOnce: boolean;
    readonly argBytes: Uint8Array;
  }[] = [];
  readonly counted: { readonly index: number; readonly waitMs: number }[] = [];
  readonly waiters: ChangeWaiters;
  readonly service: KvHandlers;
  private checkpointing: Promise<void> = Promise.resolve();

  constructor() {
    const bench = this;
    const position = { appliedIndex: 0, appliedTerm: 0, logTimeMs: BEGINNING_MS };
    this.machine.restore(position, this.machine.sections);
    const limits = { valueBytes: 16, rangeBytes: 40 };
    const health = healthIn(this);
    this.waiters = new ChangeWaiters({
      health,
      store: this.machine.store,
      raft: {
        get leader() {
          return bench.leader;
        },
      },
      clock: new ProcessClock(this.clock, 0),
      electionTimeoutMs: 300,
      answerBytes: limits.rangeBytes,
    });
    this.service = kvHandlers({
      raft: {
        get role() {
          return bench.role;
        },
        get leader() {
          return bench.leader;
        },
        term: 4,
        status: () => this.raftStatus(),
      },
      machine: this.machine,
      membership: new Membership({ ...MEMBERS[0]!, cluster: CLUSTER }, CLUSTER, () => Promise.resolve()),
      writes: {
        cause: undefined,
        submit: () => Promise.reject(new Error("no test waits for a lock")),
        submitFor: (reply, { proc }, argBytes, exactlyOnce) => {
          this.submitted.push({ proc, exactlyOnce, argBytes });
          return Promise.resolve(reply(this.answer));
        },
      },
      reads: {
        pass: () => {
          this.onPass();
          return Promise.resolve(this.passes);
        },
      },
      replicas: {
        count: (index, waitMs) => {
          this.counted.push({ index, waitMs });
          return Promise.resolve(this.count);
        },
      },
      clock: new ProcessClock(this.clock, 0),
      changes: { change: notAsked, moveLeader: notAsked },
      growth: this.makeGrowthGate(),
      leaseCapacity: new LeaseCapacity({ machine: this.machine, limitBytes: () => this.leaseMemoryBytes }),
      quota: new Quota(this.machine),
      reserve: { isReached: () => false, message: "", admitted: () => {} },
      checks: { alarms: 0 },
      followers: { isAnyLagging: false, of: () => undefined },
      stamper: { nowMs: () => 0 },
      late: warmReads(this.machine),
      searches: new Searches(this.machine.store.cold, new ProcessClock(this.clock, 0), 100),
      requestTimeoutMs: 100,
      limits,
      waiters: this.waiters,
      random: { identifier: () => 2 ** 52 },
      port: { watcherSlots: new WatcherSlots(3), monitor: NO_REPORTS, alarms: 0 },
      snapshots: new ClientSnapshots({
        memory: AMPLE_MEMORY,
        machine: this.machine,
        checkpointer: { reach: () => this.reachCheckpoint() },
        clock: new ProcessClock(this.clock, 0),
        random: realRandom,
        pieceBytes: 1000,
        requestTimeoutMs: 100,
      }),
      detector: { suspects: () => false },
      peers: {
        roundTrips: [],
        isReachable: (server) => server === 2,
        forward: this.line.forward.bind(this.line),
      },
      health,
    });
  }

  /** Makes the revision 1, 2, …, with the first index of the log that has it. */
  fill(...keys: readonly string[]): void {
    for (const key of keys) this.machine.store.put(Buffer.from(key), Buffer.from(`${key}!`));
    this.waiters.applied();
  }

  /** What a client gets, after a way through the codecs. */
  async call<N extends KvName>(name: N, args: ArgsOf<N>, context: CallContext = CONTEXT): Promise<Settled> {
    const { result } = PROCEDURES[name].call as Procedure<unknown, Settled>;
    const handler = this.service[name] as (args: unknown, context: CallContext) => Settled | Promise<Settled>;
    return decodeXdr(result, encodeResult(result, await handler(args, context)));
  }

  put(changes: Partial<KvPutArgs> = {}): Promise<Settled> {
    const args = { ...DELETE_ARGS, value: Buffer.from("value"), ...changes };
    return this.call("put", args);
  }

  delete(changes: Partial<KvDeleteArgs> = {}): Promise<Settled> {
    return this.call("delete", { ...DELETE_ARGS, ...changes });
  }

  get(key: string, revision: number = 0, consistency: KvConsistency = 0): Promise<Settled> {
    return this.call("get", { key: Buffer.from(key), revision, consistency });
  }

  range(changes: Partial<KvRangeArgs> = {}): Promise<Settled> {
    const all = { start: EMPTY, end: EMPTY, limit: 0, revision: 0, consistency: 0 as const };
    return this.call("range", { ...all, ...changes });
  }

  /** Of all keys, unless it is told otherwise. */
  watch(changes: Partial<KvWatchArgs> = {}, context?: CallContext): Promise<Settled> {
    const all = { cluster: 0, spans: [{ start: EMPTY, end: EMPTY }], flags: 0, waitMs: 1_000, gatherMs: 0 };
    return this.call("watch", { ...all, from: 1, ...changes }, context);
  }

  status(): KvStatusRes {
    return decodeXdr(
      kvStatusResCodec,
      encodeXdr(kvStatusResCodec, this.service.status(undefined, CONTEXT) as KvStatusRes),
    );
  }

  private async reachCheckpoint(): Promise<Reached> {
    const position = { logId: 1, appliedIndex: 8, appliedTerm: 4, logTimeMs: 99 };
    const { reached, machine } = this;
    if (reached !== "reached") return reached;
    this.checkpointing = this.checkpointing.then(() => machine.store.checkpoint(position, []));
    await this.checkpointing;
    return reached;
  }

  private makeGrowthGate(): GrowthGate {
    const { machine } = this;
    const clock = new ProcessClock(this.clock, 0);
    const account = new MemoryAccount(memoryPlan(2 ** 30, "native"), () => 0);
    const keyLimitBytes = () => this.keyMemoryBytes;
    const memory = new StateMemory({ machine, clock, account, keyLimitBytes, isCopied: () => false });
    const followers = { voterAtMeasuredLimit: 0, askForAlarms() {} };
    return new GrowthGate({ self: 1, memory, heldKeys: () => undefined, followers, account, clock });
  }

  private raftStatus(): RaftStatus {
    const { role, leader } = this;
    const matchIndex = new Map(
      role === "leader"
        ? ([
            [1, 8],
            [2, 8],
            [3, 6],
          ] as const)
        : [],
    );
    const about = { id: 1, role, term: 4, leader, lastIndex: 8, commitIndex: 7 };
    return { ...about, voters: [1, 2, 3], learners: [], matchIndex };
  }
}

function notAsked(): never {
  throw new Error("nothing is asked about members");
}

export const EMPTY: Uint8Array = new Uint8Array(0);
export const DELETE_ARGS: KvDeleteArgs = {
  session: new Uint8Array(8),
  sequence: 0,
  key: Buffer.from("k"),
  condition: { when: KvWhen.KV_ALWAYS },
};

export const CONTEXT: CallContext = callContext({ argBytes: Uint8Array.of(1, 2, 3, 4) });

// biome-ignore lint/suspicious/noExplicitAny: the results of all procedures are looked at alike
export type Settled = { readonly header: any; readonly result: any };

export const HEADER: KvHeader = { cluster: 55, server: 1, term: 4, revision: 0 };

export function failure(status: KvStatus, message: string = statusText(status)): Settled["result"] {
  return { status, message };
}

function healthIn(bench: KvServiceBench): Pick<ServerHealth, "alarms" | "current" | "isBehind"> {
  return {
    get alarms() {
      return (
        (bench.diskFull ? KV_ALARM_DISK_FULL : 0) |
        (bench.fetching ? KV_ALARM_SNAPSHOT : 0) |
        (bench.machine.store.indexBytes > bench.keyMemoryBytes ? KV_ALARM_MEMORY_FULL : 0)
      );
    },
    get current() {
      return healthOf(this.alarms);
    },
    isBehind: false,
  };
}
