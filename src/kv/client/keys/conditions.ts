import { type KvCheck, KvField, KvRelation } from "../../gen/kv.ts";
import { ArgumentError } from "../arguments/argument-error.ts";
import type { KvLeaseId } from "../arguments/call-options.ts";
import { valueBytes } from "../arguments/key-value-bytes.ts";
import { checkedInteger } from "../arguments/read-arguments.ts";
import { leaseBytes } from "../locks/lease-id.ts";
import type { KvInput } from "./codecs.ts";
import type { Scope } from "./scope.ts";

/** Adds a check and returns the transaction, so that calls can be chained. */
type Add<Transaction> = (check: Omit<KvCheck, "key" | "end">) => Transaction;

const NO_VALUE = new Uint8Array(0);

/** The conditions that a transaction can place on one key. */
export class KvKeyCondition<Transaction, Value = Buffer<ArrayBuffer>> {
  private readonly scope: Scope<Value>;
  private readonly add: Add<Transaction>;

  constructor(add: Add<Transaction>, scope: Scope<Value>) {
    this.scope = scope;
    this.add = add;
  }

  /** Requires that the key has this value. */
  is(value: KvInput<Value>): Transaction {
    return this.ofValue(KvRelation.KV_EQUAL, value);
  }

  /** Requires that the key has a different value or does not exist. */
  isNot(value: KvInput<Value>): Transaction {
    return this.ofValue(KvRelation.KV_NOT_EQUAL, value);
  }

  /** Requires that the key exists. */
  exists(): Transaction {
    return this.ofRevision(KvRelation.KV_NOT_EQUAL, 0);
  }

  /** Requires that the key does not exist. */
  isMissing(): Transaction {
    return this.ofRevision(KvRelation.KV_EQUAL, 0);
  }

  /**
   * Requires that the key was last changed at `modRevision`. Use 0 to require that the key does not exist.
   */
  hasRevision(modRevision: number): Transaction {
    return this.ofRevision(KvRelation.KV_EQUAL, checkedInteger("modRevision", modRevision));
  }

  /**
   * Requires that the value, a decimal integer as written by `add`, is at least `number`. A missing key
   * counts as 0.
   */
  isAtLeast(number: number): Transaction {
    return this.ofNumber(KvRelation.KV_AT_LEAST, number);
  }

  /**
   * Requires that the value, a decimal integer as written by `add`, is at most `number`. A missing key counts
   * as 0.
   */
  isAtMost(number: number): Transaction {
    return this.ofNumber(KvRelation.KV_AT_MOST, number);
  }

  /** Requires that the key is attached to this lease. */
  hasLease(lease: KvLeaseId): Transaction {
    const value = leaseBytes(lease);
    return this.add({ field: KvField.KV_KEY_LEASE, relation: KvRelation.KV_EQUAL, number: 0, value });
  }

  /** @internal Requires that the key is attached to a lease. */
  hasAnyLease(): Transaction {
    const relation = KvRelation.KV_NOT_EQUAL;
    return this.add({ field: KvField.KV_KEY_LEASE, relation, number: 0, value: NO_VALUE });
  }

  private ofValue(relation: KvRelation, value: KvInput<Value>): Transaction {
    return this.add({
      field: KvField.KV_VALUE,
      relation,
      number: 0,
      value: valueBytes(this.scope.encode(value)),
    });
  }

  private ofRevision(relation: KvRelation, number: number): Transaction {
    return this.add({ field: KvField.KV_MOD_REVISION, relation, number, value: NO_VALUE });
  }

  private ofNumber(relation: KvRelation, number: number): Transaction {
    return this.add({ field: KvField.KV_NUMBER, relation, number: wholeNumber(number), value: NO_VALUE });
  }
}

/** The conditions that a transaction can place on a key range. */
export class KvRangeCondition<Transaction> {
  private readonly add: Add<Transaction>;

  constructor(add: Add<Transaction>) {
    this.add = add;
  }

  /** Requires that the range contains no keys. */
  isEmpty(): Transaction {
    return this.ofCount(KvRelation.KV_EQUAL, 0);
  }

  /** Requires that the range contains at least this many keys. */
  hasAtLeast(keys: number): Transaction {
    return this.ofCount(KvRelation.KV_AT_LEAST, checkedInteger("keys", keys));
  }

  /** Requires that the range contains at most this many keys. */
  hasAtMost(keys: number): Transaction {
    return this.ofCount(KvRelation.KV_AT_MOST, checkedInteger("keys", keys));
  }

  /**
   * Requires that no key in the range was put or deleted after `revision`, usually the `revision` of an
   * earlier read.
   */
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

/** Returns `number`, or throws a `RangeError` if it is not a safe integer. */
export function wholeNumber(number: number): number {
  if (Number.isSafeInteger(number)) return number;
  throw new ArgumentError(`expected a safe integer; got ${number}`);
}
