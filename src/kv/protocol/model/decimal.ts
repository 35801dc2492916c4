import { KvStatus } from "../../gen/kv.ts";
import { NOT_A_WHOLE_NUMBER } from "../refusal.ts";
import { TransactionRefusal } from "./draft.ts";
import type { Pair } from "./pairs.ts";

/** Enough digits for any safe integer, with some zeros before it. */
const DECIMAL = /^-?\d{1,32}$/;

/**
 * The decimal number that is the value of a key; 0 when there is no such key.
 * @throws TransactionRefusal when the value is no such number
 */
export function decimalOf(pair: Pair | undefined, key: Uint8Array): number {
  if (pair === undefined) return 0;
  const text = Buffer.from(pair.value).toString("latin1");
  const number = DECIMAL.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(number)) return number;
  throw new TransactionRefusal(KvStatus.KV_INVALID, `the value of ${quoted(key)} is ${NOT_A_WHOLE_NUMBER}`);
}

/** @throws TransactionRefusal when the sum would not be exact */
export function sumOf(number: number, more: number, key: Uint8Array): number {
  const sum = number + more;
  if (Number.isSafeInteger(sum)) return sum;
  throw new TransactionRefusal(KvStatus.KV_INVALID, `the sum for ${quoted(key)} has more than 53 bits`);
}

/** How much of a key fits into a message. */
const SHOWN_BYTES = 100;

function quoted(key: Uint8Array): string {
  return JSON.stringify(Buffer.from(key.subarray(0, SHOWN_BYTES)).toString());
}
