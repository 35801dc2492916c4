/**
 * What a client process of the part `interfaces` does. The programs in `interfaces/programs` take it as JSON, and follow
 * the protocol of `startWork`. They have no warm-up of their own, so the harness knows the number of all their writes.
 */
export interface ClientJob {
  /**
   *     get       reads keys at random, and checks each value
   *     put       writes the keys in turn
   *     range     reads 1,000 keys by their prefix, and checks their number and a random value
   *     txn       compares the value of one of the caller's three keys, and writes all three
   *     watch     puts, until every watcher has received and checked each put
   *     lock      acquires and releases one lock
   *     settings  writes a counter beside the keys, and waits until the live settings have it
   *     document  reads all keys as one document over HTTP. etcd returns them as a range.
   *     replace   gives all 100 values of the caller's own document new text. etcd puts them in one transaction.
   */
  readonly kind: "get" | "put" | "range" | "txn" | "watch" | "lock" | "settings" | "document" | "replace";
  /** The number of keys. They exist before the job starts. */
  readonly keys: number;
  readonly valueBytes: number;
  /** If set, the values are JSON, and a reader converts each of them to this form. */
  readonly decoding?: "text" | "json" | undefined;
  /** Each caller has one call at a time. */
  readonly callers: number;
  readonly watchers: number;
  readonly measureMs: number;
}

/** The programs in Go and Python have copies of the following definitions. */
export const SETTINGS_PREFIX = "bench/";
export const COUNTER_KEY = "bench/counter";
export const DATA_PREFIX = "bench/keys/";
export const LOCK_NAME = "locks/bench";
export const RANGE_KEYS = 1_000;
export const TXN_KEYS = 3;

const digitsOf = (number: number): string => String(number).padStart(8, "0");

export function keyAt(number: number): string {
  return DATA_PREFIX + digitsOf(number);
}

/** Returns the value that a key always has. It is text, so that JSON and the command line can carry it unchanged. */
export function valueAt(number: number, bytes: number): string {
  return "".padEnd(bytes, `${digitsOf(number)}-abcdefghijklmnopqrstuvwxyz-`);
}

/** Like `valueAt`, for a job with a `decoding`. */
export function jsonAt(number: number, bytes: number): string {
  return `${`{"id":${number},"on":true,"tags":["a","b"],"name":"`.padEnd(bytes - 2, "x")}"}`;
}

/** Returns the prefix of the 1,000 keys that include this key. */
export function rangePrefixOf(number: number): string {
  return keyAt(number).slice(0, -3);
}
