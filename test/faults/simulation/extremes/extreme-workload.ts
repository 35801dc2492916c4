import { isDeepStrictEqual } from "node:util";
import {
  KV_HISTORY_BYTES,
  KV_HISTORY_CHANGES,
  KV_HISTORY_MS,
  KV_OPS_MAX,
  KV_SESSION_MIN_MS,
  KV_WATCH_PREVIOUS,
  KvStatus,
} from "../../../../src/kv/gen/kv.ts";
import { limitOf } from "../../../../src/kv/native/state/limits.ts";
import { openStateMachine } from "../../../../src/kv/native/state/open-state-machine.ts";
import type { StateMachine } from "../../../../src/kv/native/state/state-machine.ts";
import type { ArgsOf, KvName, ResOf } from "../../../../src/kv/protocol/procedures.ts";
import type { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";
import { compactNowAndThen } from "../compactions.ts";
import { Dice } from "../dice.ts";
import type { Scenario } from "../scenario.ts";
import { Violation, type Violations } from "../violations.ts";
import type { WorkBudget } from "../work-budget.ts";
import { Taste } from "./call-drawer.ts";
import { ExtremeClient, statusOf } from "./extreme-client.ts";
import { bytes } from "./model-state.ts";
import type { ModelWitness } from "./model-witness.ts";

const NONE = new Uint8Array(0);
const NO_SESSION = { session: Buffer.alloc(8), sequence: 0 };
/** A lease may end so late (`idl/kv.x`). */
const LATE_MS = 1_000;
/** Leases that have longer to live are revoked. */
const AWAITED_MS = 60_000;
const RING_KEYS = 100;
const RING_PAUSE_MS = 50;
const LAST_BUDGET_BYTES = 300;
/** In which the limits of history must be reached: a step of compaction takes a checkpoint, and the last minutes stay. */
const TIDY_MS = 4 * KV_SESSION_MIN_MS;

/** Clients that make extreme calls, and what must hold once they have stopped and nothing goes wrong any more. */
export class ExtremeWorkload {
  private readonly cluster: SimulatedCluster;
  private readonly witness: ModelWitness;
  private readonly clients: ExtremeClient[];
  private readonly ended: Promise<void>[];
  private isOver = false;

  constructor(
    cluster: SimulatedCluster,
    scenario: Scenario,
    witness: ModelWitness,
    violations: Violations,
    budget: WorkBudget,
  ) {
    const { seed, clients, operations, stormMs } = scenario;
    this.cluster = cluster;
    this.witness = witness;
    const parts = {
      cluster,
      model: witness.model,
      taste: new Taste(new Dice(seed, "taste"), scenario.cluster.log!.segmentBytes! - 1_000),
      violations,
      budget,
    };
    this.clients = Array.from(
      { length: Math.max(1, clients) },
      (_, at) => new ExtremeClient(parts, at, new Dice(seed, `extreme ${at}`)),
    );
    this.ended = this.clients.slice(0, clients).map(async (client, at) => {
      const dice = new Dice(seed, `pauses ${at}`);
      for (let done = 0; done < operations && !this.isOver; done++) {
        // Slowly at first: the very first keys are a state of their own.
        const pauseMs = dice.untilNextMs(done < 4 ? stormMs / 12 : stormMs / operations / 2);
        await new Promise<void>((resolve) => cluster.clock.after(pauseMs, resolve));
        await client.operate();
      }
    });
    // A calm cluster is left to compact by itself.
    if (scenario.faults.length > 0) this.ended.push(compactNowAndThen(cluster, scenario, () => this.isOver));
    if (new Dice(seed, "churn").oneIn(3)) this.ended.push(this.churn());
  }

  get figures(): { readonly operations: number; readonly answered: number } {
    const sum = (name: "asked" | "answered"): number =>
      this.clients.reduce((all, client) => all + client[name], 0);
    return { operations: sum("asked"), answered: sum("answered") };
  }

  async stop(): Promise<void> {
    this.isOver = true;
    await Promise.all(this.ended);
  }

  /**
   * @param servers  the members whose disks were not damaged
   * @param isLost  the majority is gone after all
   */
  async settle(servers: () => readonly SimulatedServer[], isLost: () => boolean): Promise<void> {
    const { cluster } = this;
    const until = (isSo: () => boolean, what: string, limitMs: number): Promise<void> =>
      cluster.until(() => isLost() || isSo(), what, limitMs);
    const { revision } = this.witness.model.states.at(-1)!;
    await cluster.complete(
      this.watchFrom(this.witness.model.states.at(-1)!.oldest + 1, isLost),
      "all of history is watched",
      TIDY_MS,
    );
    await this.endLeases(until, isLost);
    await cluster.complete(this.watchFrom(revision + 1, isLost), "the ends of leases are watched", TIDY_MS);
    const isKept = (): boolean => cluster.leader !== undefined && keepsLimits(cluster.leader.machine);
    await until(isKept, "history keeps its limits", TIDY_MS);
    await cluster.complete(this.exceedSmallBudget(isLost), "a limit is set and exceeded", TIDY_MS);
    await until(isKept, "history keeps a small limit", TIDY_MS);
    await until(
      () => servers().every((server) => server.isUp && isTidy(server)),
      "all disks are tidy",
      TIDY_MS,
    );
    if (!isLost()) for (const server of servers()) this.recount(server);
  }

  /** However little the clients have written. */
  private async exceedSmallBudget(isLost: () => boolean): Promise<void> {
    const changes = [{ name: KV_HISTORY_BYTES, limit: LAST_BUDGET_BYTES }];
    await this.insist("changeSettings", { ...NO_SESSION, changes }, isLost);
    const write = {
      key: bytes("last"),
      value: Buffer.alloc(LAST_BUDGET_BYTES),
      condition: { when: 0 },
    } as const;
    for (let turn = 0; turn < 3; turn++) await this.clients[0]!.call("put", { ...NO_SESSION, ...write });
  }

  /** Keys come and go all the time, and their names are used again after a while. */
  private async churn(): Promise<void> {
    const { cluster, clients } = this;
    for (let turn = 0; !this.isOver; turn++) {
      const write = {
        ...NO_SESSION,
        key: bytes(`ring/${turn % RING_KEYS}`),
        condition: { when: 0 },
      } as const;
      await clients[0]!.call("put", { ...write, value: NONE });
      await clients[0]!.call("delete", write);
      await new Promise<void>((resolve) => cluster.clock.after(RING_PAUSE_MS, resolve));
    }
  }

  /** Each ends in its time, as long as the leader stays. */
  private async endLeases(
    until: (isSo: () => boolean, what: string, limitMs: number) => Promise<void>,
    isLost: () => boolean,
  ): Promise<void> {
    const { cluster, witness } = this;
    const now = (): (typeof witness.model.states)[number] => witness.model.states.at(-1)!;
    const endLong = async (): Promise<void> => {
      for (const [name, { ttlMs }] of now().leases.toArray()) {
        if (ttlMs <= AWAITED_MS) continue;
        const [place] =
          now()
            .pairs.toArray()
            .find(([, { lease }]) => lease === name) ?? [];
        if (name.startsWith("l"))
          await this.insist("leaseRevoke", { leases: [bytes(name.slice(1))], onlyLate: false }, isLost);
        else if (place !== undefined)
          await this.insist("delete", { ...NO_SESSION, key: bytes(place), condition: { when: 0 } }, isLost);
      }
    };
    await cluster.complete(endLong(), "long leases are revoked", TIDY_MS);
    await until(
      () => cluster.leader?.node["logTime"].nowMs() !== undefined,
      "the leader knows the time",
      AWAITED_MS,
    );
    const { leader } = cluster;
    if (isLost() || leader === undefined) return;
    const { term } = leader.raft;
    const beganMs = cluster.clock.nowMs;
    const logTimeMs = leader.node["logTime"].nowMs()!;
    for (const [name, { deadlineMs }] of now()
      .leases.toArray()
      .sort(([, a], [, b]) => a.deadlineMs - b.deadlineMs)) {
      await until(() => !now().leases.has(name), "all leases have ended", 2 * AWAITED_MS);
      const lateMs = cluster.clock.nowMs - beganMs - Math.max(0, deadlineMs - logTimeMs);
      const isSameLeader = cluster.leader === leader && leader.raft.term === term;
      if (isSameLeader && (lateMs > LATE_MS || lateMs < -1))
        throw new Violation(`a lease ends ${Math.round(lateMs)} ms after its time`);
    }
  }

  /** A watcher of all keys gets past every revision. */
  private async watchFrom(first: number, isLost: () => boolean): Promise<void> {
    const spans = [{ start: NONE, end: NONE }];
    for (let from = first; from <= this.witness.model.states.at(-1)!.revision;) {
      const res = await this.insist(
        "watch",
        { cluster: 0, from, spans, flags: KV_WATCH_PREVIOUS, waitMs: 100, gatherMs: 0 },
        isLost,
      );
      if (res?.result.status !== KvStatus.KV_OK) return;
      from = res.result.ok.next;
    }
  }

  /** Until there is a clear answer. */
  private async insist<N extends KvName>(
    name: N,
    args: ArgsOf<N>,
    isLost: () => boolean,
  ): Promise<ResOf<N> | undefined> {
    const passing = [
      undefined,
      KvStatus.KV_BUSY,
      KvStatus.KV_UNAVAILABLE,
      KvStatus.KV_UNCERTAIN,
      KvStatus.KV_NO_SPACE,
    ];
    while (!isLost()) {
      const res = await this.clients[0]!.call(name, args);
      if (!passing.includes(statusOf(res) as never)) return res;
      await new Promise<void>((resolve) => this.cluster.clock.after(100, resolve));
    }
    return undefined;
  }

  /** A start from the records alone comes to the model, and to what the server has counted on its way. */
  private recount({ id, machine, records, stateLimits }: SimulatedServer): void {
    const reopened = openStateMachine(records, stateLimits);
    this.witness.compare(`server ${id} ends`, machine);
    this.witness.compare(`server ${id} would start from its records`, reopened);
    const { reclaimer, savedRevision: last, oldestRevision: oldest } = reopened.store;
    reclaimer.check.beginningOf({ first: 1, last, oldest }, Number.POSITIVE_INFINITY);
    if (reclaimer.check.strays.size + machine.store.reclaimer.straysRemoved > 0)
      throw new Violation(`compaction has left records on the disk of server ${id}`);
    const counts = ({ store, states, appliedIndex, sessions }: StateMachine): unknown => ({
      hashes: states.at(appliedIndex),
      bytes: [store.liveBytes, store.deletedBytes, store.historyBytes],
      keys: store.keysEver,
      sessions: sessions.size,
    });
    if (!isDeepStrictEqual(counts(machine), counts(reopened)))
      throw new Violation(
        `server ${id} has counted ${JSON.stringify(counts(machine))}, and its disk has ${JSON.stringify(counts(reopened))}`,
      );
  }
}

/** As docs/operations/cluster.md has them. */
function keepsLimits(machine: StateMachine): boolean {
  const { revision, oldestRevision, historyBytes, deletedBytes } = machine.store;
  const [limitBytes, changes] = [limitOf(machine, KV_HISTORY_BYTES), limitOf(machine, KV_HISTORY_CHANGES)];
  const isOld = limitOf(machine, KV_HISTORY_MS) <= KV_SESSION_MIN_MS;
  if (revision <= 1) return true;
  return (
    historyBytes <= Math.max(limitBytes, deletedBytes + limitBytes / 4) &&
    revision - oldestRevision <= (isOld ? 0 : (changes * 17) / 16 + KV_OPS_MAX)
  );
}

/** All is in a checkpoint, what was compacted is gone, and the disk has been read once. */
function isTidy({ machine, node }: SimulatedServer): boolean {
  const { savedIndex, reclaiming } = node["checkpointer"];
  return (
    savedIndex === machine.appliedIndex &&
    machine.store.isClean &&
    !reclaiming.hasWork &&
    node["checks"].scrubber.position === undefined
  );
}
