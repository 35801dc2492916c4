import { KvStatus } from "../../gen/kv.ts";
import { NOT_A_WHOLE_NUMBER } from "../frozen-texts.ts";
import { TransactionRefusal } from "./draft.ts";
import type { Pair } from "./pairs.ts";

/** Matches a decimal integer. The length allows any safe integer, with some leading zeros. */
const DECIMAL = /^-?\d{1,32}$/;

/**
 * Parses a key's value as a decimal integer. A missing key counts as 0.
 * @throws TransactionRefusal if the value is not a safe integer
 */
export function decimalOf(pair: Pair | undefined, key: Uint8Array): number {
  if (pair === undefined) return 0;
  const text = Buffer.from(pair.value).toString("latin1");
  const number = DECIMAL.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(number)) return number;
  throw new TransactionRefusal(KvStatus.KV_INVALID, `the value of ${quoted(key)} is ${NOT_A_WHOLE_NUMBER}`);
}

/** Adds two integers. Throws a `TransactionRefusal` if the sum is not a safe integer. */
export function sumOf(number: number, more: number, key: Uint8Array): number {
  const sum = number + more;
  if (Number.isSafeInteger(sum)) return sum;
  throw new TransactionRefusal(KvStatus.KV_INVALID, `the sum for ${quoted(key)} has more than 53 bits`);
}

/** The most bytes of a key that an error message shows. */
const SHOWN_BYTES = 100;

function quoted(key: Uint8Array): string {
  return JSON.stringify(Buffer.from(key.subarray(0, SHOWN_BYTES)).toString());
}
