import { KvConditionsError, KvUncertainError } from "../../src/kv/client/errors.ts";
import { type FinalStore, revisionsOfValues } from "./histories/check-store.ts";
import type { HistoryEvent, SeenPair, WriteEvent } from "./histories/event.ts";
import { shortValue } from "./histories/recorder.ts";
import type { Placed } from "./simulated/history.ts";
import type { WholeHistory } from "./whole-history.ts";

/** What a transaction is to do. All of them also add 1 to `SUM_KEY`, so that this tells how many there were. */
export interface Deal {
  /** It reads this key first, … */
  readonly read: string;
  /** … and is carried out only if this is its revision. Default: in any case. */
  readonly ifRevision?: number;
  /** Different keys, and values that nobody else puts; null: the key is deleted. */
  readonly changes: readonly { readonly key: string; readonly value: string | null }[];
}

export const SUM_KEY = "sum";

/** What its client was told. `was`: the revision of the pair that it read; 0: there was none. */
export type DealEnd =
  | { readonly kind: "done"; readonly revision: number; readonly was: number; readonly sum: number }
  /** The condition did not hold, and nothing was done but to read. */
  | { readonly kind: "else"; readonly revision: number; readonly was: number }
  | { readonly kind: "refused" }
  | { readonly kind: "uncertain" };

interface Note {
  readonly process: number;
  readonly deal: Deal;
  readonly startMs: number;
  endMs: number;
  end: DealEnd;
}

/** Transactions, to be compared with what the store came to: each happened as a whole and once, or not at all. */
export class TransactionHistory {
  private readonly notes: Note[] = [];

  get size(): number {
    return this.notes.length;
  }

  get answered(): number {
    return this.notes.filter(({ end }) => end.kind === "done" || end.kind === "else").length;
  }

  begin(process: number, deal: Deal, startMs: number): (end: DealEnd, endMs: number) => void {
    const endMs = Number.POSITIVE_INFINITY;
    const note: Note = { process, deal, startMs, endMs, end: { kind: "uncertain" } };
    this.notes.push(note);
    return (end, at) => {
      note.end = end;
      note.endMs = at;
    };
  }

  problems(store: FinalStore): string[] {
    const problems: string[] = [];
    const done = this.found(store, problems).sort((a, b) => a.revision - b.revision);
    done.forEach(({ note, revision }, at) => {
      const sum = textAt(store, SUM_KEY, revision);
      if (sum !== `${at + 1}`)
        problems.push(`${text(note)} made ${sum} of ${SUM_KEY}, and is number ${at + 1}`);
    });
    const sum = textAt(store, SUM_KEY, store.revision) ?? "0";
    if (Number(sum) !== done.length) problems.push(`${done.length} transactions were added up to ${sum}`);
    for (const note of this.notes) problems.push(...wrongReads(note, store));
    return problems;
  }

  /** Those that have a place in the order of all writes. */
  placed(): Placed[] {
    return this.notes.flatMap((note) => {
      const { end, startMs, endMs } = note;
      if (end.kind !== "done" && end.kind !== "else") return [];
      return [{ startMs, endMs, revision: end.revision, isWrite: end.kind === "done", name: text(note) }];
    });
  }

  /** For checkers that know of single writes only: each change of a transaction that was carried out is one, see `inNumbers`. */
  events(store: FinalStore): HistoryEvent[] {
    let process = PROCESSES;
    return this.found(store, []).flatMap(({ note, revision }) => {
      const { deal, startMs, endMs, end } = note;
      const keys = [...deal.changes.map(({ key }) => key), SUM_KEY];
      return keys.flatMap((key): WriteEvent[] => {
        const pair = store.get(Buffer.from(key), revision);
        const before = store.get(Buffer.from(key), revision - 1);
        if (pair === undefined && before === undefined) return [];
        process += 1;
        // Who was told nothing does not know when it was done.
        const span = { process, call: startMs, return: end.kind === "done" ? endMs : null };
        const prevRevision = before?.modRevision ?? 0;
        const outcome = { kind: "ok", revision, prevRevision, keyVersion: pair?.keyVersion ?? 0 } as const;
        if (pair === undefined) return [{ ...span, op: "delete", key, outcome }];
        return [{ ...span, op: "put", key, value: shortValue(pair.value), outcome }];
      });
    });
  }

  /** Those that the store knows of, each with its revision. */
  private found(store: FinalStore, problems: string[]): { readonly note: Note; readonly revision: number }[] {
    const keys = this.notes.flatMap(({ deal }) => deal.changes.map(({ key }) => key));
    const made = revisionsOfValues(keys, store);
    return this.notes.flatMap((note) => {
      const { changes } = note.deal;
      const puts = changes.filter(({ value }) => value !== null);
      const places = puts.map(({ key, value }) => made.get(`${key}=${shortValue(value!)}`) ?? []);
      const revision = places[0]?.[0];
      const { end } = note;
      if (places.some((one) => one.length > 1 || one[0] !== revision))
        problems.push(`${text(note)} is torn, or was carried out twice: ${JSON.stringify(places)}`);
      const expected = end.kind === "done" ? end.revision : undefined;
      if (end.kind !== "uncertain" && revision !== expected)
        problems.push(`${text(note)}, but the store has it at ${revision ?? "no revision"}`);
      if (revision === undefined) return [];
      for (const { key, value } of changes)
        if (value === null && store.get(Buffer.from(key), revision) !== undefined)
          problems.push(`${text(note)} did not delete ${key}`);
      const was = revisionOf(store, note.deal.read, revision - 1);
      if (note.deal.ifRevision !== undefined && was !== note.deal.ifRevision)
        problems.push(`${text(note)} was carried out, though ${note.deal.read} had revision ${was}`);
      return [{ note, revision }];
    });
  }
}

/** Histories tell processes apart by numbers; those of transactions begin here. */
const PROCESSES = 1_000_000;

/** What a call has thrown, as an end. @throws what is none */
export function dealEndOf(error: unknown): DealEnd {
  if (error instanceof KvUncertainError) return { kind: "uncertain" };
  if (error instanceof KvConditionsError) throw error;
  const { code } = error as { readonly code?: string };
  if (code === "UNAVAILABLE" || code === "NO_SPACE") return { kind: "refused" };
  throw error;
}

function wrongReads(note: Note, store: FinalStore): string[] {
  const { end, deal } = note;
  if (end.kind !== "done" && end.kind !== "else") return [];
  const was = revisionOf(store, deal.read, end.kind === "done" ? end.revision - 1 : end.revision);
  const problems = was === end.was ? [] : [`${text(note)}, but ${deal.read} had revision ${was}`];
  const sum = end.kind === "done" ? textAt(store, SUM_KEY, end.revision) : undefined;
  if (end.kind === "done" && sum !== `${end.sum}`) problems.push(`${text(note)}, but the sum was ${sum}`);
  if (end.kind === "else" && was === deal.ifRevision) problems.push(`${text(note)}, but the condition held`);
  return problems;
}

function revisionOf(store: FinalStore, key: string, revision: number): number {
  return store.get(Buffer.from(key), revision)?.modRevision ?? 0;
}

function textAt(store: FinalStore, key: string, revision: number): string | undefined {
  const pair = store.get(Buffer.from(key), revision);
  return pair === undefined ? undefined : Buffer.from(pair.value).toString();
}

function text({ process, deal, end }: Note): string {
  return `program ${process}'s transaction ${JSON.stringify(deal)} (${JSON.stringify(end)})`;
}

/**
 * Events as if each change of a transaction had the revision that the store has for it alone, so that checkers that know of one change a
 * revision can judge them. @param whole  by which a change is known that clients see under the revision of its transaction
 */
export function inNumbers(events: readonly HistoryEvent[], whole: WholeHistory): HistoryEvent[] {
  const numberOf = whole.numbers();
  const pairOf = (pair: SeenPair): SeenPair => ({
    ...pair,
    modRevision: numberOf(pair.key, pair.modRevision),
    createRevision: numberOf(pair.key, pair.createRevision),
  });
  return events.map((event): HistoryEvent => {
    if (event.op === "get" || event.op === "range") {
      if (event.outcome.kind !== "ok") return event;
      const at = event.at === undefined ? {} : { at: whole.read.lastUpTo(event.at) };
      if (event.op === "range")
        return { ...event, ...at, outcome: { ...event.outcome, pairs: event.outcome.pairs.map(pairOf) } };
      const { pair } = event.outcome;
      return { ...event, ...at, outcome: { ...event.outcome, pair: pair === null ? null : pairOf(pair) } };
    }
    const { key, outcome, ifRevision } = event;
    const condition = ifRevision === undefined ? {} : { ifRevision: numberOf(key, ifRevision) };
    if (outcome.kind === "conflict")
      return {
        ...event,
        ...condition,
        outcome: { ...outcome, modRevision: numberOf(key, outcome.modRevision) },
      };
    if (outcome.kind !== "ok") return { ...event, ...condition };
    const [revision, prevRevision] = [numberOf(key, outcome.revision), numberOf(key, outcome.prevRevision)];
    return { ...event, ...condition, outcome: { ...outcome, revision, prevRevision } };
  });
}

/** Revisions that nobody can have seen: they are in the middle of a transaction. */
export function halfSeen(events: readonly HistoryEvent[], whole: WholeHistory): string[] {
  return events.flatMap((event) => {
    const { outcome } = event;
    const revision = "revision" in outcome ? outcome.revision : undefined;
    if (revision === undefined || revision > whole.store.revision) return [];
    const isWhole = whole.read.lastUpTo(revision) === revision;
    return isWhole
      ? []
      : [`revision ${revision} is in the middle of a transaction: ${JSON.stringify(event)}`];
  });
}
