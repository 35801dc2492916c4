import { type KvOpResult, KvStatus, type KvTxnArgs, type KvTxnResult } from "../../gen/kv.ts";
import { Draft, TransactionRefusal } from "../../protocol/model/draft.ts";
import { Operations, withRevision } from "../../protocol/model/operations.ts";
import { OTHER_CALL, refusal } from "../../protocol/refusal.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import { OUT_OF_STEPS, StoreAsOf } from "./store-views.ts";
import type { UnreadResult } from "./transactions.ts";

/**
 * Finds the results of a transaction that was sent again or reads much, by running its operations on the store as it was
 * before. Only the server that answers does so, in steps: the past may have any number of keys to pass over.
 */
export class Replay {
  private readonly store: MvccStore;
  private readonly unread: UnreadResult;
  private readonly branch: KvTxnArgs["branches"][number] | undefined;
  private readonly past: StoreAsOf;
  private readonly draft: Draft;
  private readonly operations: Operations;
  private readonly results: KvOpResult[] = [];
  private end: KvTxnResult | undefined;

  /** @param args  their bytes must not change */
  constructor(store: MvccStore, args: KvTxnArgs, unread: UnreadResult) {
    this.store = store;
    this.unread = unread;
    this.branch = args.branches[unread.ok.branch];
    this.past = new StoreAsOf(store, unread.before);
    this.draft = new Draft(this.past);
    this.operations = new Operations(this.draft);
  }

  get isDone(): boolean {
    return this.end !== undefined;
  }

  /** Without the results of the operations, as long as these are not known. */
  get result(): KvTxnResult {
    return this.end ?? { status: KvStatus.KV_OK, ok: this.unread.ok };
  }

  /**
   * Continues for this many steps, or until an operation has read all of its pairs.
   * @returns how many it has taken
   * @throws StoreDamagedError
   */
  advance(steps: number): number {
    const { store, past, unread } = this;
    const firstSteps = past.steps;
    past.stepsMax = firstSteps + steps;
    try {
      if (unread.before < store.oldestRevision || store.isBetweenHistories) this.end = this.result;
      else this.end = this.run();
    } catch (error) {
      if (error instanceof TransactionRefusal) this.end = refusal(KvStatus.KV_INVALID, OTHER_CALL);
      else if (error !== OUT_OF_STEPS) throw error;
    }
    return past.steps - firstSteps;
  }

  /** Equal checksums do not prove equal calls: this one must also come to as many changes as the first. */
  private run(): KvTxnResult | undefined {
    const { branch, results, past } = this;
    const { before, ok } = this.unread;
    if (branch === undefined) return refusal(KvStatus.KV_INVALID, OTHER_CALL);
    while (results.length < branch.ops.length) {
      if (past.steps >= past.stepsMax) return undefined;
      past.steps += 1;
      results.push(withRevision(this.operations.run(branch.ops[results.length]!), ok.revision));
    }
    if (before + this.draft.changes().length !== ok.revision) return refusal(KvStatus.KV_INVALID, OTHER_CALL);
    return { status: KvStatus.KV_OK, ok: { ...ok, results } };
  }
}
