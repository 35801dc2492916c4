import { decodeXdr, encodeXdr } from "../../../xdr/index.ts";
import { KV_PREFERRED_LEADER, type KvSetting } from "../../gen/kv.ts";
import { type StoreMark, storeUpkeepCodec } from "../../gen/store.ts";
import { mixed } from "../store/format/store-hash.ts";

/** Two marks are at least this far apart … */
const SPACING_MS = 15_000;
/** … and, when they are old, this share of their age: a year needs a few hundred. */
const SPACING_SHARE = 0.05;

const NEVER: StoreMark = { logTimeMs: -SPACING_MS, revision: 0 };

/**
 * What the cluster needs to manage its own size: limits, and marks that record the age of revisions. Like
 * sessions, this is replicated state.
 */
export class ClusterSettings {
  private readonly limits = new Map<number, number>();
  /** The ids of the servers that should lead. */
  preferredLeaders: readonly number[] = [];
  /** The oldest first. */
  private marks: StoreMark[] = [];
  private isChanged = false;
  private sum = 0;

  /** Of the limits that were set. */
  get hash(): number {
    return this.sum;
  }

  /** The value of a setting, see `idl/kv.x`. 0: no limit; undefined: never set. */
  limitOf(name: number): number | undefined {
    return this.limits.get(name);
  }

  change(changes: readonly KvSetting[]): void {
    this.set(changes);
    this.isChanged ||= changes.length > 0;
  }

  /**
   * An entry of log time `nowMs` follows one of `timeMs`, after which the store was at `revision`. So the
   * last of many changes gets its own time, however long nothing happened after it.
   */
  mark(timeMs: number, revision: number, nowMs: number): void {
    const last = this.marks[this.marks.length - 1] ?? NEVER;
    if (nowMs < last.logTimeMs + SPACING_MS || revision === last.revision) return;
    this.marks.push({ logTimeMs: timeMs, revision });
    this.thinOut(nowMs);
    this.isChanged = true;
  }

  /** The latest revision that is known to be as old as `timeMs` at least; 0: none is. */
  revisionAt(timeMs: number): number {
    return this.marks.findLast(({ logTimeMs }) => logTimeMs <= timeMs)?.revision ?? 0;
  }

  /** The earliest time for which the age of revisions is known; undefined: there is none. */
  get knownSinceMs(): number | undefined {
    return this.marks[0]?.logTimeMs;
  }

  /** The store cannot be read as of earlier revisions any more. */
  forgetBefore(revision: number): void {
    const kept = this.marks.filter((mark) => mark.revision >= revision);
    this.isChanged ||= kept.length < this.marks.length;
    this.marks = kept;
  }

  /** Whether a checkpoint has to write it again. */
  takeChanged(): boolean {
    const { isChanged } = this;
    this.isChanged = false;
    return isChanged;
  }

  save(): Uint8Array {
    return encodeXdr(storeUpkeepCodec, { limits: this.all(), marks: this.marks });
  }

  restore(saved: Uint8Array): void {
    const { limits, marks } = decodeXdr(storeUpkeepCodec, saved);
    this.set(limits);
    this.marks = [...marks];
  }

  private all(): KvSetting[] {
    const limits = [...this.limits].map(([name, limit]) => ({ name, limit }));
    return [
      ...limits,
      ...this.preferredLeaders.map((server) => ({ name: KV_PREFERRED_LEADER, limit: server })),
    ];
  }

  private set(settings: readonly KvSetting[]): void {
    const leaders = new Set<number>();
    for (const { name, limit } of settings) {
      if (name === KV_PREFERRED_LEADER) leaders.add(limit);
      else this.limits.set(name, limit);
    }
    if (leaders.size > 0) this.preferredLeaders = [...leaders].filter((server) => server !== 0);
    this.sum = this.all().reduce((sum, { name, limit }) => (sum + mixed(mixed(0, name), limit)) | 0, 0);
  }

  /** Drops a mark when its neighbours are close enough together for their age. */
  private thinOut(nowMs: number): void {
    const kept: StoreMark[] = [];
    this.marks.forEach((mark, at) => {
      const before = kept[kept.length - 1];
      const after = this.marks[at + 1];
      const isBetween = before !== undefined && after !== undefined;
      if (isBetween && after.logTimeMs - before.logTimeMs <= SPACING_SHARE * (nowMs - after.logTimeMs))
        return;
      kept.push(mark);
    });
    this.marks = kept;
  }
}
