import { type KvCheck, KvField, KvRelation } from "../gen/kv.ts";
import { ArgumentError } from "./argument-error.ts";
import type { KvLeaseId } from "./call-options.ts";
import { type KvBytes, valueBytes } from "./key-value-bytes.ts";
import { leaseBytes } from "./leases.ts";
import { checkedInteger } from "./read-arguments.ts";

/** Takes a check, and gives what the sentence goes on with. */
type Add<Transaction> = (check: Omit<KvCheck, "key" | "end">) => Transaction;

const NO_VALUE = new Uint8Array(0);

/** What a transaction can ask of a key. */
export class KvKeyCondition<Transaction> {
  private readonly add: Add<Transaction>;

  constructor(add: Add<Transaction>) {
    this.add = add;
  }

  /** Its value is this one. */
  is(value: KvBytes): Transaction {
    return this.ofValue(KvRelation.KV_EQUAL, value);
  }

  /** Its value is another one, or there is no such key. */
  isNot(value: KvBytes): Transaction {
    return this.ofValue(KvRelation.KV_NOT_EQUAL, value);
  }

  exists(): Transaction {
    return this.ofRevision(KvRelation.KV_NOT_EQUAL, 0);
  }

  isMissing(): Transaction {
    return this.ofRevision(KvRelation.KV_EQUAL, 0);
  }

  /** It is as it was read: `modRevision` of the pair; 0: there was none. */
  hasRevision(modRevision: number): Transaction {
    return this.ofRevision(KvRelation.KV_EQUAL, checkedInteger("modRevision", modRevision));
  }

  /** Its value is a decimal number, as `add` makes it, and at least this; a missing key counts as 0. */
  isAtLeast(number: number): Transaction {
    return this.ofNumber(KvRelation.KV_AT_LEAST, number);
  }

  /** See `isAtLeast`. */
  isAtMost(number: number): Transaction {
    return this.ofNumber(KvRelation.KV_AT_MOST, number);
  }

  /** It goes away with this lease. */
  hasLease(lease: KvLeaseId): Transaction {
    const value = leaseBytes(lease);
    return this.add({ field: KvField.KV_KEY_LEASE, relation: KvRelation.KV_EQUAL, number: 0, value });
  }

  private ofValue(relation: KvRelation, value: KvBytes): Transaction {
    return this.add({ field: KvField.KV_VALUE, relation, number: 0, value: valueBytes(value) });
  }

  private ofRevision(relation: KvRelation, number: number): Transaction {
    return this.add({ field: KvField.KV_MOD_REVISION, relation, number, value: NO_VALUE });
  }

  private ofNumber(relation: KvRelation, number: number): Transaction {
    return this.add({ field: KvField.KV_NUMBER, relation, number: wholeNumber(number), value: NO_VALUE });
  }
}

/** What a transaction can ask of a range. */
export class KvRangeCondition<Transaction> {
  private readonly add: Add<Transaction>;

  constructor(add: Add<Transaction>) {
    this.add = add;
  }

  isEmpty(): Transaction {
    return this.ofCount(KvRelation.KV_EQUAL, 0);
  }

  hasAtLeast(keys: number): Transaction {
    return this.ofCount(KvRelation.KV_AT_LEAST, checkedInteger("keys", keys));
  }

  hasAtMost(keys: number): Transaction {
    return this.ofCount(KvRelation.KV_AT_MOST, checkedInteger("keys", keys));
  }

  /** No key of it was put or deleted since it was read: `revision` of the answer. */
  isUnchangedSince(revision: number): Transaction {
    const number = checkedInteger("revision", revision);
    return this.add({
      field: KvField.KV_SPAN_CHANGE,
      relation: KvRelation.KV_AT_MOST,
      number,
      value: NO_VALUE,
    });
  }

  private ofCount(relation: KvRelation, number: number): Transaction {
    return this.add({ field: KvField.KV_SPAN_COUNT, relation, number, value: NO_VALUE });
  }
}

/** @throws RangeError */
export function wholeNumber(number: number): number {
  if (Number.isSafeInteger(number)) return number;
  throw new ArgumentError(`expected a safe integer; got ${number}`);
}
