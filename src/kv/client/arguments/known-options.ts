/** The options that the client's methods accept. A feature with an options type of its own has its table beside that type. */
import {
  checkOptions,
  isOptionsObject,
  NO_OPTION_NAMES,
  type OptionNames,
  type OptionTable,
} from "../../../base/options.ts";
import { copyKey } from "./argument-copies.ts";
import type {
  KvAddOptions,
  KvCallOptions,
  KvCountOptions,
  KvListOptions,
  KvPutOptions,
  KvRangeOptions,
  KvReadOptions,
  KvReplicasOptions,
  KvWriteOptions,
} from "./call-options.ts";

/** Validates and copies the options of one client method. */
export class KnownOptions {
  private readonly names: OptionTable;

  constructor(names: OptionTable) {
    this.names = names;
  }

  /** Returns `options`. Throws a `TypeError` if it is not an object, or has an option that the method does not have. */
  check<Options extends object | undefined>(options: Options): Options {
    checkOptions(options, this.names);
    return options;
  }

  /** Copies options that are read later, including buffers and the values of inherited getters. It does not check them. */
  copy<Options extends object>(options: Options): Options {
    if (!isOptionsObject(options)) return options;
    const copy: Record<string, unknown> = {};
    for (const name in options) copy[name] = options[name];
    for (const name in this.names) if (name in options) copy[name] = copyKey(options[name]);
    return copy as Options;
  }
}

export function knownOptions<Options>(names: OptionNames<Options>): KnownOptions {
  return new KnownOptions(names);
}

/** The client's own features add these to the calls that they make; see `BackgroundReadOptions`. */
const INTERNAL_NAMES: OptionTable = {
  inBackground: "internal",
  outlastsQueue: "internal",
  queueSignal: "internal",
  finishesDownload: "internal",
};

export const CALL_NAMES: OptionNames<KvCallOptions> = {
  timeoutMs: "value",
  signal: "value",
  ...INTERNAL_NAMES,
};
export const READ_NAMES: OptionNames<KvReadOptions> = {
  revision: "value",
  serializable: "flag",
  ...CALL_NAMES,
};
export const SPAN_NAMES: OptionNames<Pick<KvRangeOptions, "prefix" | "start" | "end">> = {
  prefix: "value",
  start: "value",
  end: "value",
};
export const LOCK_FILTER_NAMES: OptionNames<Pick<KvRangeOptions, "withLocks" | "withoutLocks">> = {
  withLocks: "flag",
  withoutLocks: "flag",
};
const COUNT_NAMES: OptionNames<KvCountOptions> = {
  ...SPAN_NAMES,
  ...LOCK_FILTER_NAMES,
  limit: "value",
  ...READ_NAMES,
};
export const RANGE_NAMES: OptionNames<KvRangeOptions> = { ...COUNT_NAMES, reverse: "flag" };

export const CALL_OPTIONS: KnownOptions = new KnownOptions(CALL_NAMES);
export const PUT_OPTIONS: KnownOptions = knownOptions<KvPutOptions>({
  ifRevision: "value",
  ifAbsent: "flag",
  ifExists: "flag",
  lease: "value",
  ttlMs: "value",
  keepLease: "flag",
  ...CALL_NAMES,
});
export const DELETE_OPTIONS: KnownOptions = knownOptions<KvWriteOptions>({
  ifRevision: "value",
  ...CALL_NAMES,
});
export const ADD_OPTIONS: KnownOptions = knownOptions<KvAddOptions>({
  ttlMs: "value",
  ifExists: "flag",
  ...CALL_NAMES,
});
export const GET_OPTIONS: KnownOptions = new KnownOptions(READ_NAMES);
/** The options of a read that has no past revisions. */
export const CURRENT_READ_OPTIONS: KnownOptions = knownOptions<Omit<KvReadOptions, "revision">>({
  serializable: "flag",
  ...CALL_NAMES,
});
export const SPAN_OPTIONS: KnownOptions = new KnownOptions(SPAN_NAMES);
export const COUNT_OPTIONS: KnownOptions = new KnownOptions(COUNT_NAMES);
export const RANGE_OPTIONS: KnownOptions = new KnownOptions(RANGE_NAMES);
export const LIST_OPTIONS: KnownOptions = knownOptions<KvListOptions>({
  ...RANGE_NAMES,
  separator: "value",
  acrossCompaction: "flag",
});
export const REPLICAS_OPTIONS: KnownOptions = knownOptions<KvReplicasOptions>({
  waitMs: "value",
  ...CALL_NAMES,
});

/**
 * Rejects options that a JavaScript caller passes to a method without options. Other extra arguments, such as the index
 * from `Array.map`, are ignored.
 */
export function checkExtraArgument(argument: unknown): void {
  if (isOptionsObject(argument)) checkOptions(argument, NO_OPTION_NAMES);
}

/** Whether a method is the callback of `Array.map`, which passes an element, its index and the array. */
export function isMapCall(element: unknown, index: unknown, array: unknown): boolean {
  return typeof index === "number" && Array.isArray(array) && array[index] === element;
}

/** Whether KV_PUT alone can carry out a put with these options. */
export function isPlainPut(options: object): boolean {
  for (const name in options)
    if (name !== "ifRevision" && name !== "timeoutMs" && name !== "signal") return false;
  // Also test each option by name, because `for…in` skips the getters of a class.
  return (
    isOptionsObject(options) &&
    !(
      "ifAbsent" in options ||
      "ifExists" in options ||
      "lease" in options ||
      "ttlMs" in options ||
      "keepLease" in options
    )
  );
}
