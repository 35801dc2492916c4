import {
  type KvOp,
  KvOpKind,
  type KvOpResult,
  KvStatus,
  type KvTxnArgs,
  type KvTxnResult,
} from "../../gen/kv.ts";
import { OTHER_CALL } from "../../protocol/frozen-texts.ts";
import { Draft, TransactionRefusal } from "../../protocol/model/draft.ts";
import { Operations, withRevision } from "../../protocol/model/operations.ts";
import { refusal } from "../../protocol/refusal.ts";
import { COLD_BATCH_RECORDS } from "../policy.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import { type LockedState, lockEntriesAt } from "./lock-entries.ts";
import { OUT_OF_STEPS, StoreAsOf } from "./store-views.ts";
import type { UnreadResult } from "./transactions.ts";

/**
 * Computes the results of a transaction that was retried, reads a lot of data or needs the disk, by running its operations
 * against the revision before it. Only the responding server does this. It works in steps, because a read of an old
 * revision may have to skip any number of keys.
 */
export class TxnResults {
  /** A slow disk must not cost the caller its results, because it cannot run the transaction again. */
  readonly outlastsDiskWaits: boolean = true;
  private readonly store: MvccStore;
  private readonly unread: UnreadResult;
  private readonly branch: KvTxnArgs["branches"][number] | undefined;
  private readonly past: StoreAsOf;
  private readonly draft: Draft;
  private readonly operations: Operations;
  private readonly results: KvOpResult[] = [];
  private end: KvTxnResult | undefined;

  /** @param args the transaction. Its byte arrays are not copied, and must not change until `isDone`. */
  constructor(state: LockedState, args: KvTxnArgs, unread: UnreadResult) {
    const { store } = state;
    this.store = store;
    this.unread = unread;
    this.branch = args.branches[unread.ok.branch];
    this.past = new StoreAsOf(store, unread.before, lockEntriesAt(state, unread.before));
    this.draft = new Draft(this.past);
    this.operations = new Operations(this.draft);
  }

  /** The revision that is read. */
  get revision(): number {
    return this.unread.before;
  }

  get isDone(): boolean {
    return this.end !== undefined;
  }

  /** The transaction's result. It lacks the results of the individual operations until they have been computed. */
  get result(): KvTxnResult {
    return this.end ?? { status: KvStatus.KV_OK, ok: this.unread.ok };
  }

  /**
   * Continues the computation for about `steps` units of work. An operation that is reading its values may exceed that.
   * @returns the number of steps used
   * @throws StoreDamagedError
   */
  advance(steps: number): number {
    const { store, past } = this;
    const firstSteps = past.steps;
    past.stepsMax = firstSteps + steps;
    try {
      const isGone = this.revision < store.oldestRevision && !store.pastReaders.keepsHistoryFor(this);
      this.end = isGone || store.isBetweenHistories ? this.result : this.run();
    } catch (error) {
      if (error instanceof TransactionRefusal) this.end = refusal(KvStatus.KV_INVALID, OTHER_CALL);
      else if (error !== OUT_OF_STEPS) throw error;
    }
    return past.steps - firstSteps;
  }

  /**
   * Runs the remaining operations, or returns undefined if the steps run out. Equal checksums do not prove that a retry
   * is the same call, so it must also produce as many changes as the original did.
   */
  private run(): KvTxnResult | undefined {
    const { branch, results, past } = this;
    const { before, ok } = this.unread;
    if (branch === undefined) return refusal(KvStatus.KV_INVALID, OTHER_CALL);
    const nextOps = (): readonly KvOp[] =>
      branch.ops.slice(results.length, results.length + COLD_BATCH_RECORDS);
    past.expectValues(() =>
      nextOps()
        .filter(readsValue)
        .map(({ key }) => key),
    );
    while (results.length < branch.ops.length) {
      if (past.steps >= past.stepsMax) return undefined;
      past.steps += 1;
      results.push(withRevision(this.operations.run(branch.ops[results.length]!), ok.revision));
      past.endOperation();
    }
    if (before + this.draft.changes().length !== ok.revision) return refusal(KvStatus.KV_INVALID, OTHER_CALL);
    return { status: KvStatus.KV_OK, ok: { ...ok, results } };
  }
}

function readsValue({ kind }: KvOp): boolean {
  return kind === KvOpKind.KV_OP_GET || kind === KvOpKind.KV_OP_ADD;
}
