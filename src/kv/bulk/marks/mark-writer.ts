import { KvConditionsError } from "../../client/errors.ts";
import type { KvTransaction } from "../../client/keys/transaction.ts";
import { nextMarksKey } from "../../document/marks.ts";
import { haveSameEffect } from "../../formats/config/config-marks.ts";
import { type RevisionCheck, type Step, type Write, writesOf } from "../base/steps.ts";
import type { MarkEdit, MarkPlan } from "./mark-plan.ts";
import { directoriesOf, type StoredMarks } from "./stored-marks.ts";

/** The part of a transaction that edits marks. */
export interface MarkWrites {
  readonly checks: RevisionCheck[];
  readonly writes: Write[];
}

/** Each failed attempt means that another client has succeeded, so this many clients can edit one directory at once. */
const MERGE_ATTEMPTS = 100;

/** Returns the writes that apply edits to the stored marks, with the conditions that these marks are still current. */
export function writesOfEdits(stored: StoredMarks, edits: Iterable<MarkEdit>): MarkWrites {
  const result: MarkWrites = { checks: [], writes: [] };
  for (const [directory, some] of Map.groupBy(edits, (edit) => edit.directory)) {
    const parts = new Map(stored.parts.get(directory)?.map((part) => [part.key, part]));
    const changed = some.filter(({ name, after }) => stored.markOf(directory, name) !== after);
    const isCurrent = changed.length === 0 && parts.values().every(({ marks }) => marks !== undefined);
    const texts = isCurrent
      ? undefined
      : stored.textsAfter(directory, new Map(changed.map(({ name, after }) => [name, after])));
    const keys = new Set([...parts.keys(), ...(texts?.keys() ?? [])]);
    // Readers stop at the first missing part, so a part is deleted only if no other client has added one after it.
    const last = [...parts.keys()].at(-1);
    if (parts.size > 1 && texts?.has(last!) === false) keys.add(nextMarksKey(last!));
    for (const key of keys) {
      const text = texts?.get(key);
      result.checks.push({ key: Buffer.from(key), modRevision: parts.get(key)?.modRevision ?? 0 });
      if (texts !== undefined && text !== parts.get(key)?.text)
        result.writes.push({ key: Buffer.from(key), value: text === undefined ? text : Buffer.from(text) });
    }
  }
  return result;
}

/** Call it after the other conditions of a transaction, and before its other writes. */
export function addMarkWrites(txn: KvTransaction, { checks, writes }: MarkWrites): void {
  for (const { key, modRevision } of checks) txn.if(key).hasRevision(modRevision);
  for (const { key, value } of writes)
    if (value === undefined) txn.delete(key);
    else txn.put(key, value);
}

/** Writes each mark in the transaction of its value. If another client edits other marks meanwhile, it merges them. */
export class MarkWriter {
  private readonly plan: MarkPlan;
  private previous: Promise<unknown> = Promise.resolve();

  constructor(plan: MarkPlan) {
    this.plan = plan;
  }

  /** Returns the edits that belong to some steps. An edit that changes no type is left out if the user may not make it. */
  async editsOf(steps: readonly Step[]): Promise<MarkEdit[]> {
    const { ofKeys, ofMaps } = this.plan;
    const edits = new Set<MarkEdit>();
    if (ofKeys.size + ofMaps.size === 0) return [];
    for (const step of steps)
      for (const { key, value } of writesOf(step)) {
        const text = key.toString();
        const maps = value === undefined || ofMaps.size === 0 ? [] : directoriesOf(text);
        for (const edit of [ofKeys.get(text), ...maps.map((map) => ofMaps.get(map))].flatMap(
          (some) => some ?? [],
        )) {
          const { directory, name, before, after } = edit;
          // A mark that is already right could be removed meanwhile only if its key does not exist yet.
          const isNeeded =
            before === after
              ? !step.modRevision
              : (await this.plan.mayEdit(directory)) ||
                (value !== undefined && !haveSameEffect(name, before, after, value.toString()));
          if (isNeeded) edits.add(edit);
        }
      }
    return [...edits];
  }

  /** @param send  commits a transaction that includes the given writes, and returns its revision */
  commit(edits: readonly MarkEdit[], send: (marks: MarkWrites) => Promise<number>): Promise<number> {
    if (edits.length === 0) return send({ checks: [], writes: [] });
    // Concurrent batches would otherwise conflict with each other.
    const result = this.previous.then(() => this.merge(edits, send));
    this.previous = result.catch(() => {});
    return result;
  }

  private async merge(
    edits: readonly MarkEdit[],
    send: (marks: MarkWrites) => Promise<number>,
  ): Promise<number> {
    const directories = [...new Set(edits.map(({ directory }) => directory))];
    for (let attempt = 1; ; attempt++) {
      const marks = writesOfEdits(this.plan.stored, edits);
      try {
        const revision = await send(marks);
        this.plan.stored.update(marks.writes, revision);
        return revision;
      } catch (error) {
        const mayMerge = error instanceof KvConditionsError && attempt < MERGE_ATTEMPTS;
        if (!mayMerge || !(await this.plan.stored.refresh(directories))) throw error;
      }
    }
  }
}
