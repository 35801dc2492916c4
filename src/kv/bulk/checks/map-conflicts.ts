import { boundsOf } from "../../client/arguments/read-arguments.ts";
import { isForbidden } from "../../client/calls/try-failure.ts";
import { isPlaceholder, pathOf } from "../../document/document.ts";
import { isMarksKey, type Marks } from "../../document/marks.ts";
import { KV_KEY_MAX } from "../../gen/kv.ts";
import type { Findings } from "../base/findings.ts";
import { BATCH_STEPS } from "../base/policy.ts";
import type { StoreReader } from "../reading/store-reader.ts";

type AllMarks = Pick<ReadonlyMap<string, Marks>, "get">;

/**
 * Finds the stored keys that would make a name both a value and a map, after which the prefix would hold no document. Only
 * the keys that an import creates can cause that. Keys in strings lack the document's prefix.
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

  /** @param marks  the marks after the import, which show whether a slash starts a map */
  async report(marks: AllMarks, findings: Findings): Promise<void> {
    try {
      for await (const key of this.valuesAbove(marks)) findings.add("valueAndMap", key);
      for await (const key of this.keysBelow(marks)) findings.add("valueAndMap", key);
    } catch (error) {
      // A user need not be able to read the keys around those of the import.
      if (!isForbidden(error)) throw error;
    }
  }

  private async *valuesAbove(marks: AllMarks): AsyncGenerator<Buffer, void> {
    const maps = new Set(this.examples.values().flatMap((key) => mapsAbove(key, marks)));
    const unread = [...maps]
      .sort()
      .map((key) => this.storeKey(key))
      .filter((key) => key.length > 0);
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
      const { entries, more } = await this.reader.firstPage({ start, end, limit: BATCH_STEPS });
      for (const { key, isLock } of entries) {
        const maps =
          isLock || isMarksKey(key) ? [] : mapsAbove(key.toString("utf8", this.prefix.length), marks);
        if (maps.some((map) => this.values.has(map))) yield key;
      }
      if (!more) return;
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
