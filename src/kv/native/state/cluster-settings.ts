import { decodeXdr, encodeXdr } from "../../../xdr/index.ts";
import { KV_PREFERRED_LEADER, type KvSetting } from "../../gen/kv.ts";
import { type StoreMark, storeUpkeepCodec } from "../../gen/store.ts";
import { mixed } from "../../record-format/store-hash.ts";
import { MARK_SPACING_MS, MARK_SPACING_SHARE } from "./limits.ts";

const NEVER: StoreMark = { logTimeMs: -MARK_SPACING_MS, revision: 0 };

/**
 * What the cluster needs to manage its own size: limits, and marks that record the age of revisions. Like
 * sessions, this is replicated state.
 */
export class ClusterSettings {
  private readonly limits = new Map<number, number>();
  /** The ids of the servers that should lead. */
  preferredLeaders: readonly number[] = [];
  /** The store's revision at various log times, oldest first. */
  private marks: StoreMark[] = [];
  private isChanged = false;
  private sum = 0;

  /** A hash of the settings that have been set explicitly. */
  get hash(): number {
    return this.sum;
  }

  /** Returns the value of a setting (see `idl/kv.x`), or undefined if it was never set. 0 means no limit. */
  limitOf(name: number): number | undefined {
    return this.limits.get(name);
  }

  change(changes: readonly KvSetting[]): void {
    this.set(changes);
    this.isChanged ||= changes.length > 0;
  }

  /**
   * Records that the store was at `revision` at log time `timeMs`, unless the previous mark is too recent.
   * It is called when the next entry is applied, at `nowMs`. The last of a burst of changes therefore gets its own
   * time, however long the cluster was idle afterwards.
   */
  mark(timeMs: number, revision: number, nowMs: number): void {
    const last = this.marks[this.marks.length - 1] ?? NEVER;
    if (nowMs < last.logTimeMs + MARK_SPACING_MS || revision === last.revision) return;
    this.marks.push({ logTimeMs: timeMs, revision });
    this.thinOut(nowMs);
    this.isChanged = true;
  }

  /** Returns the latest revision that is known to have existed at log time `timeMs`, or 0 if there is none. */
  revisionAt(timeMs: number): number {
    return this.marks.findLast(({ logTimeMs }) => logTimeMs <= timeMs)?.revision ?? 0;
  }

  /** The earliest log time for which the store's revision is known, or undefined if there are no marks. */
  get knownSinceMs(): number | undefined {
    return this.marks[0]?.logTimeMs;
  }

  /** Drops the marks before `revision`, after the store has been compacted to that revision. */
  forgetBefore(revision: number): void {
    const kept = this.marks.filter((mark) => mark.revision >= revision);
    this.isChanged ||= kept.length < this.marks.length;
    this.marks = kept;
  }

  /** Returns whether the settings or marks have changed since the last call, so that a checkpoint must save them. */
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
      if (isBetween && after.logTimeMs - before.logTimeMs <= MARK_SPACING_SHARE * (nowMs - after.logTimeMs))
        return;
      kept.push(mark);
    });
    this.marks = kept;
  }
}
