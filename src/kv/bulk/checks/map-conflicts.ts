import { boundsOf } from "../../client/arguments/read-arguments.ts";
import { isPlaceholder, pathOf } from "../../document/document.ts";
import { isMarksKey, type Marks } from "../../document/marks.ts";
import { KV_KEY_MAX, KV_MAY_READ } from "../../gen/kv.ts";
import type { Findings, Reason } from "../base/findings.ts";
import { spanAround } from "../base/key-prefix.ts";
import { BATCH_STEPS } from "../base/policy.ts";
import { ignoreUnreadable, type StoreReader } from "../reading/store-reader.ts";

/** What a plan leaves behind. */
interface Outcome {
  resultIn(directory: string): Marks;
  deletes(key: Buffer): boolean;
}

type AllMarks = Pick<ReadonlyMap<string, Marks>, "get">;

/**
 * Finds the stored keys that would make a name both a value and a map, after which the prefix would hold no document. Only
 * the keys that a change creates can cause that. Unreadable keys are not checked. Keys in strings lack the document's prefix.
 */
export class MapConflicts {
  private readonly reader: StoreReader;
  private readonly prefix: Buffer;
  /** One created key of each directory. */
  private readonly examples = new Map<string, string>();
  /** The created keys whose values would not give way to a map. */
  private readonly values = new Set<string>();

  constructor(reader: StoreReader, prefix: Buffer) {
    this.reader = reader;
    this.prefix = prefix;
  }

  addCreated(storeKey: Buffer, value: Buffer): void {
    const key = storeKey.toString("utf8", this.prefix.length);
    this.examples.set(key.slice(0, key.lastIndexOf("/") + 1), key);
    const canHaveKeysBelow = storeKey.length < KV_KEY_MAX;
    if (canHaveKeysBelow && !isPlaceholder(value.toString())) this.values.add(key);
  }

  /** Call it when the plan has its marks, which show whether a slash starts a map. */
  async report(plan: Outcome, findings: Findings, reason: Reason = "valueAndMap"): Promise<void> {
    const results = new Map<string, Marks>();
    const marks: AllMarks = {
      get: (directory) =>
        results.getOrInsertComputed(directory, () => plan.resultIn(this.prefix + directory)),
    };
    try {
      for (const keys of [this.valuesAbove(marks), this.keysBelow(marks)])
        for await (const key of keys) if (!plan.deletes(key)) findings.add(reason, key);
    } catch (error) {
      ignoreUnreadable(error);
    }
  }

  private async *valuesAbove(marks: AllMarks): AsyncGenerator<Buffer, void> {
    const maps = new Set(this.examples.values().flatMap((key) => mapsAbove(key, marks)));
    const unread: Buffer[] = [];
    for (const key of [...maps].sort().map((map) => this.storeKey(map)))
      if (key.length > 0 && (await this.reader.may(KV_MAY_READ, spanAround([key])))) unread.push(key);
    while (unread.length > 0)
      for (const entry of await this.reader.lookUp(unread.splice(0, BATCH_STEPS), { values: true }))
        if (entry !== undefined && !entry.isLock && !isPlaceholder(entry.value.toString())) yield entry.key;
  }

  /** Each page starts below a created key, so the unrelated keys of a large store cost at most one page for each. */
  private async *keysBelow(marks: AllMarks): AsyncGenerator<Buffer, void> {
    const starts = Array.from(this.values, (key) => this.storeKey(`${key}/`)).sort(Buffer.compare);
    if (starts.length === 0) return;
    const { end } = boundsOf({ prefix: starts.at(-1)! });
    let lastRead: Buffer | undefined;
    for (const start of starts) {
      if (lastRead !== undefined && start.compare(lastRead) <= 0) continue;
      const mayReadRest = await this.reader.may(KV_MAY_READ, { start, end });
      const span = mayReadRest ? { start, end } : boundsOf({ prefix: start });
      if (!(await this.reader.may(KV_MAY_READ, span))) continue;
      const { entries, more } = await this.reader.firstPage({ ...span, limit: BATCH_STEPS });
      for (const { key, isLock } of entries) {
        const maps =
          isLock || isMarksKey(key) ? [] : mapsAbove(key.toString("utf8", this.prefix.length), marks);
        if (maps.some((map) => this.values.has(map))) yield key;
      }
      if (!more && mayReadRest) return;
      lastRead = entries.at(-1)?.key;
    }
  }

  private storeKey(key: string): Buffer {
    return Buffer.concat([this.prefix, Buffer.from(key)]);
  }
}

/** Returns the key that each map around a value would have as a value. */
function mapsAbove(key: string, marks: AllMarks): string[] {
  return pathOf(key, 0, marks)
    .slice(0, -1)
    .map(({ directory, name }) => directory + name);
}
