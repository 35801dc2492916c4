import { markerText } from "../../formats/export-lines.ts";
import type { InputPair } from "../../formats/pair-file.ts";
import { type PrefixChange, startsWith, withPrefixChanged } from "../base/key-prefix.ts";
import { Exclusions } from "../reading/exclusions.ts";

interface RecordedRange {
  readonly prefix: Buffer;
  readonly exclusions: Exclusions;
  /** The number of start markers minus the number of end markers for this range. It is 0 for a complete export. */
  balance: number;
  /** False if no key of the file is in the range, which means that its keys were renamed after the export. */
  hasKeys: boolean;
}

/**
 * The key ranges that an export file covers, as recorded on each export's first and last line (its markers). A file can
 * consist of several exports.
 */
export class Coverage {
  private readonly ranges = new Map<string, RecordedRange>();
  private keys = 0;
  /** The number of keys that the last lines declare. Release 0.4.0 did not write it. */
  private declaredKeys = 0;

  /**
   * Whether the file records the key range that it covers. It is false also if all keys were renamed out of that range.
   */
  get isRecorded(): boolean {
    for (const { hasKeys } of this.ranges.values()) if (hasKeys) return true;
    return false;
  }

  get hasRangeWithoutKeys(): boolean {
    return [...this.ranges.values()].some(({ hasKeys }) => !hasKeys);
  }

  get hasExclusions(): boolean {
    return [...this.ranges.values()].some(({ exclusions }) => !exclusions.isEmpty);
  }

  /** Whether an export lacks its first or last line. */
  get isCutShort(): boolean {
    return [...this.ranges.values()].some(({ balance }) => balance !== 0);
  }

  /** Whether lines were removed from an export, by hand or by a filter. */
  get lacksKeys(): boolean {
    return this.keys < this.declaredKeys;
  }

  /** Counts a pair of the file, and records its marker if it has one. */
  add({ key, marker }: InputPair): void {
    this.keys += 1;
    if (marker === undefined) return;
    if (marker.last) this.declaredKeys += marker.keys ?? 0;
    const name = markerText({ ...marker, first: false, last: false, keys: undefined });
    const range = this.ranges.get(name) ?? {
      prefix: marker.prefix,
      exclusions: new Exclusions(marker.exclude),
      balance: 0,
      hasKeys: false,
    };
    range.hasKeys ||= startsWith(key, marker.prefix);
    range.balance += Number(marker.first) - Number(marker.last);
    this.ranges.set(name, range);
  }

  /** Records a key of the file. All markers must have been added. */
  addKey(key: Buffer): void {
    for (const range of this.ranges.values()) range.hasKeys ||= startsWith(key, range.prefix);
  }

  /** Whether the export would have included the key. It is always true if the file records no key range. */
  includes(key: Buffer): boolean {
    for (const { prefix, exclusions, hasKeys } of this.ranges.values())
      if (hasKeys && startsWith(key, prefix) && !exclusions.has(key)) return true;
    return !this.isRecorded;
  }

  /** Whether the export would have included no key that starts with `start`. */
  excludesAll(start: Buffer): boolean {
    for (const { prefix, exclusions, hasKeys } of this.ranges.values())
      if (hasKeys && intersection(start, prefix).length > 0 && !exclusions.hasAll(start)) return false;
    return this.isRecorded;
  }

  /** Returns the covered prefixes after `rename`, limited to `within`. They do not overlap. */
  prefixes(rename: PrefixChange, within: Buffer): Buffer[] {
    const recorded = this.isRecorded
      ? [...this.ranges.values()].filter(({ hasKeys }) => hasKeys).map(({ prefix }) => prefix)
      : [rename.from];
    const sorted = recorded
      .flatMap((prefix) => intersection(prefix, rename.from))
      .flatMap((prefix) => intersection(withPrefixChanged(prefix, rename), within))
      .sort(Buffer.compare);
    const distinct: Buffer[] = [];
    for (const prefix of sorted)
      if (distinct.length === 0 || !startsWith(prefix, distinct.at(-1)!)) distinct.push(prefix);
    return distinct;
  }
}

/** Returns the prefix of the keys that have both prefixes, if there can be such keys. */
function intersection(a: Buffer, b: Buffer): Buffer[] {
  if (startsWith(a, b)) return [a];
  return startsWith(b, a) ? [b] : [];
}
