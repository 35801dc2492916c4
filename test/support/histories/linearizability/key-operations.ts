import { covers, type HistoryEvent, type RangeEvent, returnOf, type SeenPair } from "../event.ts";
import { absurdity, type LogicalWrite } from "../logical-writes.ts";
import { firstIndex } from "../revisions/first-index.ts";
import type { KeyOperation, KeyWrite, Sight } from "./key-model.ts";

type Add = (key: string, operation: KeyOperation) => void;

/**
 * The operations of each key, without those that say nothing new: of all that only saw the key as one revision had made
 * it, the one that returned first and the one that was called last. The key is so from one moment to another one, and
 * where it is so for these two, it is for those between.
 */
export function operationsByKey(
  events: readonly HistoryEvent[],
  writes: readonly LogicalWrite[],
): Map<string, KeyOperation[]> {
  const byKey = new Map<string, KeyOperation[]>();
  const sightings = new Map<string, Sightings>();
  addAll(events, writes, (key, operation) => {
    let operations = byKey.get(key);
    if (operations === undefined) {
      operations = [];
      byKey.set(key, operations);
      sightings.set(key, new Sightings());
    }
    if (operation.write !== undefined || operation.isAbsurd || operation.sight?.mod === 0)
      operations.push(operation);
    else sightings.get(key)!.add(operation);
  });
  for (const [key, operations] of byKey) operations.push(...sightings.get(key)!.necessary());
  return byKey;
}

/** All operations of one key. */
export function operationsOf(
  key: string,
  events: readonly HistoryEvent[],
  writes: readonly LogicalWrite[],
): KeyOperation[] {
  const operations: KeyOperation[] = [];
  const own = writes.filter((write) => write.key === key);
  addAll(events, own, (other, operation) => {
    if (other === key) operations.push(operation);
  });
  return operations;
}

/** Of operations that only saw a key, the first return and the last call for each thing that they saw. */
class Sightings {
  private readonly bySight = new Map<string, { first: KeyOperation; last: KeyOperation }>();

  add(operation: KeyOperation): void {
    const { mod, version, value } = operation.sight!;
    const name = `${mod} ${version} ${value}`;
    const both = this.bySight.get(name);
    if (both === undefined) {
      this.bySight.set(name, { first: operation, last: operation });
      return;
    }
    if (operation.return < both.first.return) both.first = operation;
    if (operation.call > both.last.call) both.last = operation;
  }

  necessary(): Set<KeyOperation> {
    return new Set([...this.bySight.values()].flatMap(({ first, last }) => [first, last]));
  }
}

/**
 * Linearizable reads of the present count, a range as a read of each of its keys; reads of the past and serializable
 * ones do not: they may be stale.
 */
function addAll(events: readonly HistoryEvent[], writes: readonly LogicalWrite[], add: Add): void {
  for (const write of writes) {
    const operation = operationOf(write);
    if (operation !== undefined) add(write.key, operation);
  }
  const written = new Written(writes);
  events.forEach((event, index) => {
    if (event.op !== "get" && event.op !== "range") return;
    if (event.consistency !== "linearizable" || event.at !== undefined || event.outcome.kind !== "ok") return;
    const addSight = (key: string, pair: SeenPair | null): void => {
      const isAbsurd = pair !== null && (pair.key !== key || pair.modRevision === 0);
      add(key, {
        events: [index],
        call: event.call,
        return: returnOf(event),
        write: undefined,
        sight: sightOf(pair),
        isAbsurd,
      });
    };
    if (event.op === "get") {
      addSight(event.key, event.outcome.pair);
    } else {
      for (const pair of event.outcome.pairs) addSight(pair.key, pair);
      for (const key of written.missingFrom(event)) addSight(key, null);
    }
  });
}

const ABSENT: Sight = { mod: 0 };

function sightOf(pair: SeenPair | null): Sight {
  return pair === null ? ABSENT : { mod: pair.modRevision, version: pair.keyVersion, value: pair.value };
}

/** Undefined: it was refused, and is nothing to the key. */
function operationOf(write: LogicalWrite): KeyOperation | undefined {
  const { events, call, value, ifRevision, outcome } = write;
  const isAbsurd = absurdity(write) !== undefined;
  const operation = (change: KeyWrite | undefined, sight?: Sight): KeyOperation => ({
    events,
    call,
    return: write.return,
    write: change,
    sight,
    isAbsurd,
  });
  switch (outcome.kind) {
    case "ok": {
      const made = { revision: outcome.revision, version: outcome.keyVersion };
      return operation({ value, ifRevision, made }, { mod: outcome.prevRevision });
    }
    case "conflict":
      return operation(undefined, { mod: outcome.modRevision });
    case "notFound":
      return operation(undefined, ABSENT);
    case "unknown":
      return operation({ value, ifRevision, made: undefined });
    case "refused":
      return undefined;
  }
}

/** Which keys were written, and since when. */
class Written {
  private readonly firstCall = new Map<string, number>();
  private readonly keys: readonly string[];

  constructor(writes: readonly LogicalWrite[]) {
    for (const { key, call } of writes) {
      this.firstCall.set(key, Math.min(call, this.firstCall.get(key) ?? Number.POSITIVE_INFINITY));
    }
    this.keys = [...this.firstCall.keys()].sort();
  }

  /** Keys that a range would have shown, had they been there, and that someone had begun to write. */
  missingFrom(range: RangeEvent): string[] {
    if (range.outcome.kind !== "ok") return [];
    const shown = new Set(range.outcome.pairs.map(({ key }) => key));
    const missing: string[] = [];
    // There may be many more keys than the range has.
    for (let i = firstIndex(this.keys, (key) => key >= range.start); i < this.keys.length; i++) {
      const key = this.keys[i]!;
      if (!covers(range, key)) break;
      if (!shown.has(key) && this.firstCall.get(key)! <= returnOf(range)) missing.push(key);
    }
    return missing;
  }
}
