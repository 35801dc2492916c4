import { KV_LOOKS_MAX, type KvBranch, type KvCheck, KvField, KvRelation, KvStatus } from "../../gen/kv.ts";
import type { KeySpan } from "../arguments.ts";
import { HISTORY_COMPACTED } from "../frozen-texts.ts";
import { decimalOf } from "./decimal.ts";
import { type DraftBase, TransactionRefusal } from "./draft.ts";
import type { Looks, Pair } from "./pairs.ts";

/** The read access to a store that a transaction's checks (conditions) need. */
export interface CheckedStore extends Pick<DraftBase, "get" | "locate" | "ageOf"> {
  count(span: KeySpan): number;
  /** Whether the key exists and is bound to this lease; an empty `lease` asks for a key without one. */
  hasLease(key: Uint8Array, lease: Uint8Array): boolean;
  /**
   * Whether a key in the span changed after `revision`. Returns "gone" if that history is compacted, and "tooMany" if
   * the search exhausts the budget `looks`. See `SpanChanges.since`.
   */
  changedSince(span: KeySpan, revision: number, looks: Looks): boolean | "gone" | "tooMany";
}

/** The most value bytes that one transaction may compare. Every server is blocked while it applies a transaction. */
const COMPARED_BYTES = 16 << 20;

/** How many more keys and value bytes the checks of one transaction may examine. */
class CheckBudget implements Looks {
  left: number = KV_LOOKS_MAX;
  private bytes = COMPARED_BYTES;

  /** Charges a compared value to the budget. Throws a `TransactionRefusal` if the budget is exceeded. */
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
 * Finds the first branch whose checks all hold.
 * @returns the index of the first failed check in each earlier branch. The array's length is therefore the index of the
 *   chosen branch, or the number of branches if all fail
 * @throws TransactionRefusal if a check cannot be evaluated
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
      // A missing key's value is unequal to every value, and neither less nor greater.
      if (pair === undefined) return relation === KvRelation.KV_NOT_EQUAL;
      return compares(Buffer.compare(pair.value, check.value), relation);
    }
  }
}

/**
 * Evaluates a check on a key's revision. A missing key (revision 0) fails "less" and "at most", so that a deleted key
 * does not pass as unchanged.
 */
function holdsOfRevision(revision: number, { relation, number }: KvCheck): boolean {
  const isUpTo = relation === KvRelation.KV_LESS || relation === KvRelation.KV_AT_MOST;
  return !(revision === 0 && isUpTo) && compares(revision - number, relation);
}

/** Whether `relation` holds, given the actual value minus the check's operand. */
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

/**
 * Evaluates a check on the revision of a key range's last change. Finding that revision could be slow, so each relation
 * is expressed through the cheaper test "has the range changed since revision N?".
 */
function holdsOfLastChange(
  store: CheckedStore,
  { key, end, relation, number }: KvCheck,
  budget: CheckBudget,
): boolean {
  const changedAfter = (revision: number): boolean => {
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
      return changedAfter(number - 1) && !changedAfter(number);
    case KvRelation.KV_NOT_EQUAL:
      return !changedAfter(number - 1) || changedAfter(number);
    case KvRelation.KV_LESS:
      return !changedAfter(number - 1);
    case KvRelation.KV_GREATER:
      return changedAfter(number);
    case KvRelation.KV_AT_MOST:
      return !changedAfter(number);
    case KvRelation.KV_AT_LEAST:
      return changedAfter(number - 1);
  }
}
