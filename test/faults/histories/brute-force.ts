/** The plainest checkers there can be, for tiny histories: they try every order there is. */
import type { HistoryEvent, ReadEvent, WriteEvent } from "../../support/histories/event.ts";
import { isWrite, returnOf } from "../../support/histories/event.ts";
import { CorrectStore } from "./correct-store.ts";

/**
 * Whether some order of the events, with each write of unknown outcome left out or put in anywhere behind its call,
 * makes a correct store give all results that were told: of values, versions and revisions.
 */
export function hasOrderOfStore(events: readonly HistoryEvent[]): boolean {
  return tryNext([], events.filter(isTold));
}

function tryNext(done: readonly WriteEvent[], left: readonly HistoryEvent[]): boolean {
  if (left.every((event) => event.outcome.kind === "unknown")) return true;
  const firstReturn = Math.min(...left.map(endOf));
  return left.some((event) => {
    if (event.call > firstReturn) return false;
    const rest = left.filter((other) => other !== event);
    if (!isWrite(event)) return fits(event, storeOf(done)) && tryNext(done, rest);
    const outcome = storeOf(done).write(storeWrite(event));
    if (event.outcome.kind !== "unknown" && JSON.stringify(outcome) !== JSON.stringify(event.outcome))
      return false;
    return tryNext([...done, event], rest);
  });
}

/** What was refused, or not answered, has no place in an order. */
function isTold({ outcome: { kind } }: HistoryEvent): boolean {
  return kind !== "refused" && kind !== "failed";
}

function endOf(event: HistoryEvent): number {
  return event.outcome.kind === "unknown" ? Number.POSITIVE_INFINITY : returnOf(event);
}

function storeOf(done: readonly WriteEvent[]): CorrectStore {
  const store = new CorrectStore();
  for (const write of done) store.write(storeWrite(write));
  return store;
}

function storeWrite({ op, key, ifRevision, ...rest }: WriteEvent) {
  return { key, value: op === "put" && "value" in rest ? rest.value : null, ifRevision };
}

/** A serializable read may see any revision up to the store's. */
function fits(event: ReadEvent, store: CorrectStore): boolean {
  if (event.outcome.kind === "failed") return true;
  const isStrict = event.consistency === "linearizable";
  if (event.outcome.kind === "future") return !isStrict || event.at! > store.revision;
  const { outcome } = event;
  const told = event.op === "range" && event.at !== undefined ? undefined : outcome.revision;
  if (told !== undefined && (isStrict ? told !== store.revision : told > store.revision)) return false;
  const newest = told ?? store.revision;
  if (event.at !== undefined && event.at > newest) return false;
  const candidates =
    event.at !== undefined
      ? [event.at]
      : isStrict || told !== undefined
        ? [newest]
        : Array.from({ length: newest + 1 }, (_, revision) => revision);
  return candidates.some((revision) => JSON.stringify(shown(event, store, revision)) === resultText(event));
}

function shown(event: ReadEvent, store: CorrectStore, revision: number): unknown {
  if (event.op === "get") return store.get(event.key, revision);
  const all = store.range(event.start, event.end, revision);
  const pairs = all.slice(0, event.limit ?? all.length);
  return { revision, pairs, more: pairs.length < all.length };
}

function resultText({ op, outcome }: ReadEvent): string {
  if (outcome.kind !== "ok") return "";
  if (op === "get" && "pair" in outcome) return JSON.stringify(outcome.pair);
  const { kind: _, ...rest } = outcome;
  return JSON.stringify(rest);
}

/** What is known of one key after some of its operations: revisions rise, and some are not known. */
interface KeyPast {
  /** Of all changes so far; null: of unknown outcome, and not seen yet. */
  readonly revisions: readonly (number | null)[];
  readonly value: string | null;
  readonly version: number;
}

/**
 * Whether some order of the puts, deletes and plain gets of one key explains them, other keys having any number of
 * revisions between. Revisions that nobody was told are left open until something shows them.
 */
export function hasOrderOfKey(events: readonly HistoryEvent[]): boolean {
  const told = events.filter(isTold);
  return tryNextOfKey({ revisions: [], value: null, version: 0 }, told);
}

function tryNextOfKey(past: KeyPast, left: readonly HistoryEvent[]): boolean {
  if (!canRise(past.revisions)) return false;
  if (left.every((event) => event.outcome.kind === "unknown")) return true;
  const firstReturn = Math.min(...left.map(endOf));
  return left.some((event) => {
    if (event.call > firstReturn) return false;
    const rest = left.filter((other) => other !== event);
    return after(past, event).some((next) => tryNextOfKey(next, rest));
  });
}

/** Whether there are whole numbers for the unknown ones, so that all rise. */
function canRise(revisions: readonly (number | null)[]): boolean {
  let least = 0;
  for (const revision of revisions) {
    if (revision !== null && revision <= least) return false;
    least = revision ?? least + 1;
  }
  return true;
}

/** What the key may be after an event; nothing when the event cannot be there. */
function after(past: KeyPast, event: HistoryEvent): KeyPast[] {
  if (isWrite(event)) return afterWrite(past, event);
  if (event.op === "range") throw new RangeError("a range is of several keys");
  if (event.outcome.kind !== "ok") return [past];
  const { pair } = event.outcome;
  if (pair === null) return past.value === null ? [past] : [];
  const isSame = pair.value === past.value && pair.keyVersion === past.version;
  return isSame ? withMod(past, pair.modRevision) : [];
}

function afterWrite(past: KeyPast, event: WriteEvent): KeyPast[] {
  const { outcome, ifRevision } = event;
  const value = event.op === "put" ? event.value : null;
  const canChange = (before: KeyPast): boolean => value !== null || before.value !== null;
  switch (outcome.kind) {
    case "conflict":
      if (ifRevision === undefined || ifRevision === outcome.modRevision) return [];
      return withMod(past, outcome.modRevision);
    case "notFound":
      return event.op === "delete" && !ifRevision && past.value === null ? [past] : [];
    case "ok":
      if (ifRevision !== undefined && ifRevision !== outcome.prevRevision) return [];
      return withMod(past, outcome.prevRevision)
        .filter(canChange)
        .map((before) => changedTo(before, value, outcome.revision))
        .filter((next) => next.version === outcome.keyVersion);
    default:
      return (ifRevision === undefined ? [past] : withMod(past, ifRevision))
        .filter(canChange)
        .map((before) => changedTo(before, value, null));
  }
}

function changedTo(past: KeyPast, value: string | null, revision: number | null): KeyPast {
  return { revisions: [...past.revisions, revision], value, version: value === null ? 0 : past.version + 1 };
}

/** The key as it is, if it may have this mod_revision; 0: if it is not there. */
function withMod(past: KeyPast, mod: number): KeyPast[] {
  if (mod === 0 || past.value === null) return mod === 0 && past.value === null ? [past] : [];
  const last = past.revisions.at(-1)!;
  if (last !== null) return last === mod ? [past] : [];
  return [{ ...past, revisions: [...past.revisions.slice(0, -1), mod] }];
}
