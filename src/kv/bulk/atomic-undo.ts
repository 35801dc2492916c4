import type { SessionPool } from "../client/calls/session-pool.ts";
import { changesAround } from "../client/keys/changes-between.ts";
import { KvTransaction } from "../client/keys/transaction.ts";
import type { KvClient } from "../client/kv-client.ts";
import { KV_ITEM_MAX, KV_OPS_MAX } from "../gen/kv.ts";
import { KeySet } from "./key-set.ts";
import { addChecks, addWrites } from "./step-writer.ts";
import type { RevisionCheck, Step } from "./steps.ts";
import { isDistinctive, Undo, type UndoHistory } from "./undo.ts";
import { type RestoreObstacle, restoreActionFor } from "./write-rules.ts";

type UndoClient = Pick<KvClient, "entry" | "delivery" | "getMany" | "transact">;

/**
 * An undo for a server to run. Its plan depends only on the history, so a repeated request makes the same transaction.
 * Planning reads no values, so that a revision of any size costs little memory.
 */
export class AtomicUndo extends Undo {
  /** The keys to write, each with the revision that the undone change gave it. */
  readonly restored: RevisionCheck[] = [];
  readonly deleted: RevisionCheck[] = [];
  readonly skipped: { readonly key: Buffer; readonly reason: RestoreObstacle }[] = [];
  /** The keys whose present values the undo replaces or deletes. */
  private readonly discarded: { readonly key: Buffer; readonly size: number }[] = [];

  /**
   * Returns undefined if the undo does not fit in one transaction.
   * @param keys  keys that the revision changed, in sorted order
   */
  static async plan(
    kv: UndoClient,
    revision: number,
    keys: readonly Buffer[],
  ): Promise<AtomicUndo | undefined> {
    if (keys.length > KV_OPS_MAX) return undefined;
    const undo = new AtomicUndo(historyWithoutValues(kv), revision, keys);
    let bytes = 0;
    for await (const page of undo.versions(revision))
      for (const { past, current } of page) {
        const action = restoreActionFor({ past, current }, { rewritesEqualValues: true });
        if (action === "keep") continue;
        const { key } = (past ?? current)!;
        const check = { key, modRevision: current?.modRevision ?? 0 };
        if (action === "restore") {
          undo.restored.push(check);
          bytes += key.length + past!.size;
        } else if (action === "delete") undo.deleted.push(check);
        else undo.skipped.push({ key, reason: action });
        if (current !== undefined && (action === "restore" || action === "delete"))
          undo.discarded.push({ key, size: current.size });
      }
    return bytes > KV_ITEM_MAX ? undefined : undo;
  }

  /**
   * Returns a key whose value the undo would discard, although the revision seems to have moved it there from a key that
   * lacks it at revision `current`. It reads one value at a time, and only those whose sizes match.
   * @param otherKeys  the keys that the revision changed and that the undo leaves out, in sorted order
   */
  async findMovedKey(
    kv: UndoClient,
    otherKeys: readonly Buffer[],
    current: number,
  ): Promise<Buffer | undefined> {
    if (this.discarded.length === 0) return undefined;
    const valueAt = async (key: Buffer, revision: number): Promise<Buffer> =>
      (await kv.getMany([key], { revision }))[0]!.value;
    const discardedSizes = new Set(this.discarded.map(({ size }) => size));
    const vanishedSizes = new Set<number>();
    const vanishedValues = new KeySet();
    const others = new Undo(historyWithoutValues(kv), this.revision, otherKeys);
    for await (const versions of others.deletions(current)) {
      const { key, size } = versions.past;
      if (!discardedSizes.has(size)) continue;
      const value = await valueAt(key, this.revision - 1);
      const isBack = versions.current?.size === size && value.equals(await valueAt(key, current));
      if (isBack || !isDistinctive(value)) continue;
      vanishedSizes.add(size);
      vanishedValues.add(value);
    }
    for (const { key, size } of this.discarded)
      if (vanishedSizes.has(size) && vanishedValues.has(await valueAt(key, this.revision))) return key;
    return undefined;
  }

  /**
   * Applies the plan if its keys are still as the revision left them. Returns the new revision.
   * @param marks  the writes that restore the types of these keys
   */
  async commit(kv: UndoClient, session: SessionPool | undefined, marks: readonly Step[]): Promise<number> {
    const keys = this.restored.map(({ key }) => key);
    const pairs = await kv.getMany(keys, { revision: this.revision - 1 });
    const steps = [
      ...this.restored.map((check, at) => ({ ...check, value: pairs[at]!.value })),
      ...this.deleted.map((check) => ({ ...check, value: undefined })),
      ...marks,
    ];
    const txn = new KvTransaction((branches) => kv.transact(branches, {}, session));
    addChecks(txn, steps);
    addWrites(txn, steps);
    return (await txn.commit()).revision;
  }
}

function historyWithoutValues(kv: UndoClient): UndoHistory {
  return {
    lookUp: (keys, revision) => Promise.all(keys.map((key) => kv.entry(key, { revision }))),
    changesOf: (keys, first, last) => changesAround(kv, keys, first, last),
  };
}
