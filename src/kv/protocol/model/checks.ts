import { KV_LOOKS_MAX, type KvBranch, type KvCheck, KvField, KvRelation, KvStatus } from "../../gen/kv.ts";
import type { KeySpan } from "../arguments.ts";
import { HISTORY_COMPACTED } from "../refusal.ts";
import { decimalOf } from "./decimal.ts";
import { type DraftBase, TransactionRefusal } from "./draft.ts";
import type { Looks, Pair } from "./pairs.ts";

/** A store, as far as the checks of a transaction read it. */
export interface CheckedStore extends Pick<DraftBase, "get" | "locate" | "ageOf"> {
  count(span: KeySpan): number;
  /** Whether the key exists and is bound to this lease; an empty `lease` asks for a key without one. */
  hasLease(key: Uint8Array, lease: Uint8Array): boolean;
  /** See `SpanChanges.since`. */
  changedSince(span: KeySpan, revision: number, looks: Looks): boolean | "gone" | "tooMany";
}

/** One transaction compares at most this many bytes of values: all servers wait for it. */
const COMPARED_BYTES = 16 << 20;

/** What the checks of one transaction may yet look at. */
class CheckBudget implements Looks {
  left: number = KV_LOOKS_MAX;
  private bytes = COMPARED_BYTES;

  /** @throws TransactionRefusal */
  compare({ value }: Pair): void {
    this.bytes -= value.length;
    if (this.bytes >= 0) return;
    throw new TransactionRefusal(
      KvStatus.KV_TOO_LARGE,
      `the values that are compared have more than ${COMPARED_BYTES} bytes: compare revisions`,
    );
  }
}

/**
 * Looks for the first branch whose checks all hold.
 * @returns for each branch before it, the first check that does not hold; so its length is the number of that
 *   branch, or of all branches if none holds
 * @throws TransactionRefusal when a check cannot be decided
 */
export function failedChecks(store: CheckedStore, branches: readonly KvBranch[]): number[] {
  const failed: number[] = [];
  const budget = new CheckBudget();
  for (const { checks } of branches) {
    const first = checks.findIndex((check) => !holds(store, check, budget));
    if (first === -1) break;
    failed.push(first);
  }
  return failed;
}

function holds(store: CheckedStore, check: KvCheck, budget: CheckBudget): boolean {
  const { field, key, end, relation, number } = check;
  switch (field) {
    case KvField.KV_MOD_REVISION:
      return holdsOfRevision(store.locate(key).modRevision, check);
    case KvField.KV_CREATE_REVISION:
      return holdsOfRevision(store.ageOf(store.locate(key)).createRevision, check);
    case KvField.KV_KEY_VERSION:
      return compares(store.ageOf(store.locate(key)).keyVersion - number, relation);
    case KvField.KV_SPAN_COUNT:
      return compares(store.count({ start: key, end }) - number, relation);
    case KvField.KV_SPAN_CHANGE:
      return holdsOfLastChange(store, check, budget);
    case KvField.KV_KEY_LEASE:
      return store.hasLease(key, check.value) === (relation === KvRelation.KV_EQUAL);
    default: {
      const pair = store.get(key);
      if (pair !== undefined) budget.compare(pair);
      if (field === KvField.KV_NUMBER) return compares(decimalOf(pair, key) - number, relation);
      // Of a key that does not exist the value is equal to none, and neither less nor greater.
      if (pair === undefined) return relation === KvRelation.KV_NOT_EQUAL;
      return compares(Buffer.compare(pair.value, check.value), relation);
    }
  }
}

/** "Not changed since" must not hold for a key that was deleted since. */
function holdsOfRevision(revision: number, { relation, number }: KvCheck): boolean {
  const isUpTo = relation === KvRelation.KV_LESS || relation === KvRelation.KV_AT_MOST;
  return !(revision === 0 && isUpTo) && compares(revision - number, relation);
}

/** @param difference  between what there is and what the check names */
export function compares(difference: number, relation: KvRelation): boolean {
  switch (relation) {
    case KvRelation.KV_EQUAL:
      return difference === 0;
    case KvRelation.KV_NOT_EQUAL:
      return difference !== 0;
    case KvRelation.KV_LESS:
      return difference < 0;
    case KvRelation.KV_GREATER:
      return difference > 0;
    case KvRelation.KV_AT_MOST:
      return difference <= 0;
    case KvRelation.KV_AT_LEAST:
      return difference >= 0;
  }
}

/** To find the last change itself could take long; whether there was one since then does not. */
function holdsOfLastChange(
  store: CheckedStore,
  { key, end, relation, number }: KvCheck,
  budget: CheckBudget,
): boolean {
  const isBehind = (revision: number): boolean => {
    if (revision < 0) return true;
    const found = store.changedSince({ start: key, end }, revision, budget);
    if (found === "gone")
      throw new TransactionRefusal(
        KvStatus.KV_COMPACTED,
        `${HISTORY_COMPACTED}: what changed since revision ${revision} is not known any more; read the keys again`,
      );
    if (found === "tooMany")
      throw new TransactionRefusal(
        KvStatus.KV_TOO_LARGE,
        `there are more than ${KV_LOOKS_MAX} keys to look at, and as many changes since revision ${revision}`,
      );
    return found;
  };
  switch (relation) {
    case KvRelation.KV_EQUAL:
      return isBehind(number - 1) && !isBehind(number);
    case KvRelation.KV_NOT_EQUAL:
      return !isBehind(number - 1) || isBehind(number);
    case KvRelation.KV_LESS:
      return !isBehind(number - 1);
    case KvRelation.KV_GREATER:
      return isBehind(number);
    case KvRelation.KV_AT_MOST:
      return !isBehind(number);
    case KvRelation.KV_AT_LEAST:
      return isBehind(number - 1);
  }
}
