import { KV_OPS_MAX } from "../../gen/kv.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { spanAround } from "../base/key-prefix.ts";
import { KeySet } from "../base/key-set.ts";
import type { RevisionCheck } from "../base/steps.ts";
import type { KeyChange } from "../reading/differences.ts";

/** The keys that a plan does not write, because they already have the wanted value. */
export class KeptKeys {
  /** A check for each key, or undefined if there are too many for a transaction. */
  checks: RevisionCheck[] | undefined = [];
  private readonly startRevision: number;
  private readonly keys = new KeySet();
  /** The revisions of the keys that got their value after the change started, by key in Latin-1. */
  private readonly laterRevisions = new Map<string, number>();
  private first: Buffer | undefined;
  private last: Buffer | undefined;

  constructor(startRevision: number) {
    this.startRevision = startRevision;
  }

  /** The smallest key range that contains the keys. There must be at least one key. */
  get span(): KeySpan {
    return spanAround([this.first!, this.last!]);
  }

  add({ key, modRevision }: RevisionCheck): void {
    this.keys.add(key);
    if (modRevision > this.startRevision) this.laterRevisions.set(key.toString("latin1"), modRevision);
    if (this.first === undefined || key.compare(this.first) < 0) this.first = key;
    if (this.last === undefined || key.compare(this.last) > 0) this.last = key;
    if (this.checks?.length === KV_OPS_MAX) this.checks = undefined;
    // Copy the key, because it may share its memory with large values.
    this.checks?.push({ key: Buffer.from(key), modRevision });
  }

  /** Whether a change affected one of the keys after the plan had read it. A change of unknown revision may have. */
  isOutdatedBy({ key, modRevision = Number.POSITIVE_INFINITY }: KeyChange): boolean {
    const seen = this.laterRevisions.get(key.toString("latin1")) ?? this.startRevision;
    return modRevision > seen && this.keys.has(key);
  }
}
