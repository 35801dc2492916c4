import { isDeepStrictEqual } from "node:util";
import { KV_LOOKS_MAX, KV_OPS_MAX, KvOpKind, KvStatus, type KvTxnArgs } from "../../../../src/kv/gen/kv.ts";
import { StoreLeaseKind } from "../../../../src/kv/gen/store.ts";
import { type Command, CommandDecoder, commandArgs } from "../../../../src/kv/native/state/command.ts";
import type { StateMachine } from "../../../../src/kv/native/state/state-machine.ts";
import type { UnreadResult } from "../../../../src/kv/native/state/transactions.ts";
import { TxnResults } from "../../../../src/kv/native/state/txn-results.ts";
import type { WriteResult } from "../../../../src/kv/native/state/writes.ts";
import type { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import { SETTINGS } from "../../../../src/kv/protocol/argument-checks.ts";
import { PROCEDURES } from "../../../../src/kv/protocol/procedures.ts";
import type { Change } from "../../../../src/kv/record-format/change-codec.ts";
import { EntryRun } from "../../../../src/raft/index.ts";
import { type Codec, encodeXdr } from "../../../../src/xdr/index.ts";
import { rangeOf } from "../../../support/store-calls.ts";
import type { Violations } from "../violations.ts";
import { Model } from "./model.ts";
import { plain } from "./model-reads.ts";
import { bytes, isLockEntry, leaseName, text } from "./model-state.ts";

const NONE = new Uint8Array(0);
const ALL = {
  start: NONE,
  end: NONE,
  limit: Number.POSITIVE_INFINITY,
  limitBytes: Number.POSITIVE_INFINITY,
  revision: 0,
};
const HEADER = { cluster: 0, server: 0, term: 0, revision: 0 };

/** Of one entry, where a key that is visited is one step, and a record that is read four and one for each KiB. */
const STEPS_MAX = KV_LOOKS_MAX + 50_000;
/** Of a write that is sent again: the neighbours of a place in a queue. */
const AGAIN_STEPS_MAX = 2;

/**
 * Holds servers against the plain model: the result of each entry and the work that it takes, and the whole state
 * with which a server starts, or continues from a snapshot.
 */
export class ModelWitness {
  readonly model: Model = new Model();
  private readonly violations: Violations;
  private readonly decoder = new CommandDecoder();
  private steps = 0;
  private deletedVisits = 0;

  constructor(violations: Violations) {
    this.violations = violations;
  }

  /** @param isWhole  its disk has not been damaged on purpose */
  watch(server: number, machine: StateMachine, isWhole: () => boolean): void {
    const apply = machine.apply.bind(machine);
    const restore = machine.restore.bind(machine);
    this.countSteps(machine.store);
    if (isWhole()) this.compare(`server ${server} starts`, machine);
    machine.restore = (...args) => {
      restore(...args);
      if (isWhole()) this.compare(`server ${server} continues from a snapshot`, machine);
    };
    machine.apply = (run, index, mayWait) => {
      this.steps = 0;
      this.deletedVisits = 0;
      const result = apply(run, index, mayWait);
      // That all others come to the same is seen by `SimulatedWitness`.
      if (index < this.model.states.length) return result;
      if (result === null) this.model.pass(machine.featureLevel);
      else this.follow(machine, run, result, isWhole());
      return result;
    };
  }

  /** All that clients would read, and all that is counted beside it. */
  compare(when: string, machine: StateMachine): void {
    const { store, leases, access, settings, appliedIndex } = machine;
    const state = this.model.states[appliedIndex]!;
    const nameOf = (lease: ReturnType<typeof leases.ownerOf>): string | undefined =>
      lease && leaseName(bytes(lease.id), lease.kind === StoreLeaseKind.STORE_PLACE);
    const same = (what: string, found: unknown, expected: unknown): void => {
      if (!isDeepStrictEqual(found, expected))
        this.violations.add(`${when} with other ${what} than the model has after entry ${appliedIndex}`);
    };
    const pairs = [...state.pairs.values()];
    same("revisions", [store.revision, store.oldestRevision], [state.revision, state.oldest]);
    same("pairs", rangeOf(store, ALL).pairs.map(plain), pairs.map(plain));
    same(
      "bindings",
      pairs.map(({ key }) => nameOf(leases.ownerOf(store.recordAt(store.locate(key))))),
      pairs.map(({ lease }) => lease),
    );
    const lockEntries: string[] = [];
    const index = store["index"];
    index.lockEntries.walk(
      NONE,
      undefined,
      false,
      (ref) => lockEntries.push(text(index.entries.key(ref))) > 0,
    );
    same(
      "lock entries",
      lockEntries,
      pairs.filter(isLockEntry).map(({ key }) => text(key)),
    );
    const timeOf = this.model.stamps.timesAsOf(appliedIndex);
    same(
      "times of changes",
      pairs.map(({ key }) => machine.stamps.groupOf(store.recordAt(store.locate(key)))?.timeMs),
      pairs.map(({ modRevision }) => timeOf(modRevision)),
    );
    const times = [...leases.all()].map(
      (lease) =>
        [nameOf(lease), { kind: lease.kind, ttlMs: lease.ttlMs, deadlineMs: lease.deadlineMs }] as const,
    );
    same("leases", new Map(times), new Map(state.leases.toArray()));
    const rightsOf = (rights: typeof access.all): unknown =>
      rights.map((right) => ({ ...right, start: text(right.start), end: text(right.end) }));
    same("rights", [access.version, rightsOf(access.all)], [state.rightsVersion, rightsOf(state.rights)]);
    same(
      "settings",
      SETTINGS.map((name) => settings.limitOf(name)),
      SETTINGS.map((name) => state.settings.get(name)),
    );
    const recordBytes = pairs.map(
      ({ key }) => store["records"].view(store.recordAt(store.locate(key)))?.length,
    );
    if (store.savedRevision === store.revision)
      same(
        "counts",
        [store.keyCount, store.liveBytes],
        [pairs.length, recordBytes.reduce((sum, length) => sum! + length!, 0)],
      );
  }

  private follow(machine: StateMachine, run: EntryRun, result: WriteResult, isWhole: boolean): void {
    const { model, steps, deletedVisits } = this;
    const { appliedIndex: index } = machine;
    const complain = (problem: string): void => this.violations.add(`entry ${index} ${problem}`);
    // The model keeps views of it.
    const command = this.decoder.decode(ownCopy(run, index), index);
    const { name, args } = command;
    const hasSession = "session" in args && args.session.some(Boolean);
    const wasCarriedOut = !hasSession || machine.sessions.get(text(args.session))?.lastUsedIndex === index;
    const expected = model.apply(command, commandArgs(run.dataAt(index)), { result: result, wasCarriedOut });
    const stepsMax = wasCarriedOut
      ? STEPS_MAX + (spanDeletionsIn(command) * KV_OPS_MAX) / 2
      : retryStepsMax(command);
    if (steps > stepsMax) complain(`(${name}) takes ${Math.round(steps)} steps, and may take ${stepsMax}`);
    const state = model.states[index]!;
    const timeMs = machine.stamps.clock.latestMs;
    model.stamps.add(command, model.states[index - 1]!.revision, { index, revision: state.revision, timeMs });
    if (timeMs < (command.clockMs ?? 0)) complain(`(${name}) has an earlier time than the leader's clock`);
    // There can be any number of them, so that a few in a small store stand for millions.
    if (deletedVisits > 0) complain(`(${name}) visits ${deletedVisits} deleted keys`);
    if (machine.revision !== state.revision || machine.leases.size !== state.leases.size)
      complain(`(${name}) leaves another revision or other leases than in the model`);
    for (const pages of [machine.leases["plainPages"], machine.leases["grantedPages"]])
      for (const page of pages["pages"].values()) {
        const saved = (pages.save(page.number)?.length ?? 4) - 4;
        if (saved !== page.bytes)
          complain(`leaves a page of leases that has ${saved} bytes, and counts ${page.bytes}`);
      }
    if (expected === undefined || !isWhole) return;
    const answer = answerOf(machine, command, result);
    const isLost = "before" in result && (result.before as number) < machine.store.oldestRevision;
    const wanted =
      isLost && "ok" in expected ? { ...expected, ok: { ...expected.ok, results: [] } } : expected;
    if (Buffer.compare(encoded(command, answer), encoded(command, wanted as WriteResult)) !== 0)
      complain(`(${name}) is answered ${describe(answer)}, and by the model ${describe(expected)}`);
  }

  private countSteps(store: MvccStore): void {
    const { changes } = store;
    const index = store["index"];
    const read = (change: Change | undefined): void => {
      this.steps += 4 + ((change?.key.length ?? 0) + (change?.value.length ?? 0)) / 1024;
    };
    for (const name of ["walk", "walkBack"] as const) {
      const walk = index[name].bind(index);
      index[name] = (start, end, revision, visit) =>
        walk(start, end, revision, (place) => {
          this.steps += 1;
          if (!index.exists(place)) this.deletedVisits += 1;
          return visit(place);
        });
    }
    const [at, scan] = [changes.at.bind(changes), changes.scan.bind(changes)];
    changes.at = (revision) => {
      const change = at(revision);
      read(change);
      return change;
    };
    changes.scan = (first, last, visit) =>
      scan(first, last, (change) => {
        read(change);
        return visit(change);
      });
  }
}

function ownCopy(run: EntryRun, index: number): EntryRun {
  return EntryRun.of([run.entryAt(index)]);
}

/** A retried lock request reads the entries ahead, up to its limit. Below level 17, that search visits one more key. */
function retryStepsMax({ args }: Command): number {
  return "limit" in args ? Math.max(AGAIN_STEPS_MAX, Number(args.limit) + 1) : AGAIN_STEPS_MAX;
}

/** Each may pass over the keys that earlier ones have deleted. */
function spanDeletionsIn({ args }: Command): number {
  const ops = "branches" in args ? args.branches.flatMap((branch) => branch.ops) : [];
  return ops.filter(({ kind }) => kind === KvOpKind.KV_OP_DELETE_SPAN).length;
}

function answerOf(machine: StateMachine, { args }: Command, result: WriteResult): WriteResult {
  if (!("before" in result)) return result;
  const replay = new TxnResults(machine, args as KvTxnArgs, result as UnreadResult);
  while (!replay.isDone) replay.advance(100);
  return replay.result;
}

/** Messages are for people. */
function encoded({ name }: Command, result: WriteResult): Uint8Array {
  const codec = PROCEDURES[name].call.result as Codec<unknown>;
  return encodeXdr(codec, { header: HEADER, result: { ...result, message: "" } });
}

function describe(result: WriteResult): string {
  const name = Object.keys(KvStatus)[result.status];
  const short = (_: string, value: unknown): unknown => (Array.isArray(value) ? value.slice(0, 3) : value);
  return `${name} ${JSON.stringify(result, short).slice(0, 200)}`;
}
