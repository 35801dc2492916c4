import { isOneSlipApart, plainSpelling } from "../../../base/spelling.ts";
import { copyKey } from "./argument-copies.ts";
import { kindOf } from "./key-value-bytes.ts";

/**
 * Detects mistakes in options objects, which no compiler checks for JavaScript callers. Unknown fields are ignored,
 * because an object often serves several purposes. A field is rejected only if it resembles an option of the method, or
 * is known to request something that the method does not do.
 */

const CALL_OPTION_NAMES = ["timeoutMs", "signal"];
const READ_OPTION_NAMES = [...CALL_OPTION_NAMES, "revision", "serializable"];
const SPAN_OPTION_NAMES = ["prefix", "start", "end"];
const FILTERED_SPAN_OPTION_NAMES = [...SPAN_OPTION_NAMES, "withLocks", "withoutLocks"];
const EXTENDED_PUT_OPTION_NAMES = ["ifAbsent", "ifExists", "lease", "ttlMs", "keepLease"];
const FLAGS: ReadonlySet<string> = new Set([
  "serializable",
  "reverse",
  "acrossCompaction",
  "ifAbsent",
  "ifExists",
  "keepLease",
  "values",
  "withState",
  "withoutLocks",
  "withLocks",
  "keepAlive",
  "endsWithKeys",
  "learner",
  "discoverMembers",
  "reportLockWaits",
  "waitForCluster",
  "shared",
]);

/** The lower-case names that other stores or methods use for each option, for "did you mean" errors. */
const OTHER_NAMES: Readonly<Record<string, readonly string[]>> = {
  ifRevision: [
    "ifmatch",
    "ifversion",
    "ifmodrevision",
    "cas",
    "previndex",
    "expectedrevision",
    "prevrevision",
    "revision",
  ],
  ifAbsent: ["nx", "ifnotexists", "ifmissing", "ifnonematch", "createonly"],
  ifExists: ["xx", "ifpresent", "mustexist"],
  ttlMs: ["ex", "px", "expiresin", "expireafter", "ttlseconds"],
  lease: ["leaseid"],
  keepLease: ["keepttl", "ignorelease"],
  prefix: ["startswith", "withprefix", "keyprefix", "match", "pattern", "prefixes"],
  key: ["keys"],
  start: ["gt", "gte", "startkey", "from"],
  end: ["lt", "lte", "endkey", "rangeend", "to", "stop"],
  revision: ["rev", "atrevision"],
  from: ["revision", "rev", "since", "fromrevision", "startrevision"],
  user: ["author", "by"],
  values: ["value", "withvalues"],
  servers: ["server", "endpoints", "hosts"],
  quotaBytes: ["quota"],
  historyBytes: ["historysize"],
  historyMs: ["historyage"],
};

const CONDITION = "this method does not accept conditions; use txn().if(…)";
const NO_CONDITIONS = { ifRevision: CONDITION, ifAbsent: CONDITION };
const NO_LOCK_FILTER = {
  withLocks: "pass it as part of a range, as in { prefix, withLocks: true }",
  withoutLocks: "pass it as part of a range, as in { prefix, withoutLocks: true }",
};
const NO_KEY = { key: "specify a range as { prefix } or { start, end }" };

/** Validates and copies the options of one client method. */
export class KnownOptions {
  private readonly names: readonly string[];
  private readonly refused: Readonly<Record<string, string>>;

  /** @param refused  options of other methods that must not be ignored here, with the reason */
  constructor(names: readonly string[], refused: Readonly<Record<string, string>> = {}) {
    this.names = names;
    this.refused = refused;
  }

  /** Returns `options`. Throws a `TypeError` if it is not an object, or has a misspelled or unsupported option. */
  check<Options extends object>(options: Options): Options {
    if (!isOptionsObject(options))
      throw new TypeError(
        `options must be an object, such as { ${this.names[0]}: … }; got ${kindOf(options)}`,
      );
    for (const name in options) {
      const value = options[name];
      const problem = value === undefined ? undefined : this.problemOf(name, value, options);
      if (problem !== undefined) throw new TypeError(`${name}: ${problem}`);
    }
    return options;
  }

  /** Copies options that are read later, including buffers and the values of inherited getters. It does not check them. */
  copy<Options extends object>(options: Options): Options {
    if (!isOptionsObject(options)) return options;
    const copy = {} as Options;
    for (const name in options) copy[name] = options[name];
    for (const name of this.names as readonly (keyof Options)[])
      if (name in options) copy[name] = copyKey(options[name]);
    return copy;
  }

  private problemOf(name: string, value: unknown, options: object): string | undefined {
    if (this.names.includes(name))
      return FLAGS.has(name) && value && value !== true
        ? `must be true or false; got ${kindOf(value)}`
        : undefined;
    // Find the option of which `name` may be a misspelling. Skip options that are present too, because the similar name
    // is then the application's own field.
    const meant = this.names.find((known) => !(known in options) && isMeant(known, name));
    if (meant !== undefined) return `unknown option; did you mean ${meant}?`;
    if (/^if[A-Z_]/.test(name) && this.names.includes("ifRevision")) return "unknown condition";
    if (name === "key" && SPAN_OPTION_NAMES.some((bound) => bound in options)) return undefined;
    return value === false || (name === "revision" && value === 0)
      ? undefined
      : Object.entries(this.refused).find(([known]) => isMeant(known, name))?.[1];
  }
}

function isOptionsObject(options: unknown): boolean {
  return (
    typeof options === "object" && options !== null && !("then" in options || Symbol.iterator in options)
  );
}

function isMeant(known: string, given: string): boolean {
  const right = known.toLowerCase();
  const typed = plainSpelling(given);
  if (typed === right || `${typed}ms` === right || OTHER_NAMES[known]?.includes(typed) === true) return true;
  // Treat a name that is one edit away as a typo, except a plural such as `limits`, which is
  // usually an unrelated field.
  return typed !== `${right}s` && isOneSlipApart(right, typed);
}

export const CLIENT_OPTIONS: KnownOptions = new KnownOptions([
  "servers",
  "preferNearest",
  "discoverMembers",
  "timeoutMs",
  "tryTimeoutMs",
  "transport",
  "onOutage",
  "reportLockWaits",
]);
export const CALL_OPTIONS: KnownOptions = new KnownOptions(CALL_OPTION_NAMES);
export const PUT_OPTIONS: KnownOptions = new KnownOptions([
  "ifRevision",
  ...EXTENDED_PUT_OPTION_NAMES,
  ...CALL_OPTION_NAMES,
]);
export const DELETE_OPTIONS: KnownOptions = new KnownOptions(["ifRevision", ...CALL_OPTION_NAMES], {
  ifAbsent: "only put accepts this condition",
});
export const TRANSACTION_OPTIONS: KnownOptions = new KnownOptions(CALL_OPTION_NAMES, {
  ...NO_CONDITIONS,
  ...NO_LOCK_FILTER,
});
export const ADD_OPTIONS: KnownOptions = new KnownOptions([...CALL_OPTION_NAMES, "ttlMs", "ifExists"], {
  ...NO_CONDITIONS,
  lease: "only put can attach a key to a lease",
});
const NOT_IN_TRANSACTION = "not supported in a transaction";
/** The option validator for those operations of a transaction that accept no options. */
export const STEP_OPTIONS: KnownOptions = new KnownOptions([], { ...NO_CONDITIONS, ...NO_LOCK_FILTER });
export const ADD_IN_TRANSACTION_OPTIONS: KnownOptions = new KnownOptions([], {
  ...NO_CONDITIONS,
  ifExists: CONDITION,
  ttlMs: NOT_IN_TRANSACTION,
  lease: "only put can attach a key to a lease",
});
export const GET_IN_TRANSACTION_OPTIONS: KnownOptions = new KnownOptions([], {
  revision: NOT_IN_TRANSACTION,
});
export const RANGE_IN_TRANSACTION_OPTIONS: KnownOptions = new KnownOptions([...SPAN_OPTION_NAMES, "limit"], {
  ...NO_KEY,
  withoutLocks: "not supported for a read in a transaction",
  reverse: NOT_IN_TRANSACTION,
  revision: NOT_IN_TRANSACTION,
});
export const PUT_IN_TRANSACTION_OPTIONS: KnownOptions = new KnownOptions(["lease", "keepLease"], {
  ...NO_CONDITIONS,
  ifExists: CONDITION,
  ttlMs: "not supported in a transaction; pass a lease from leases.grant instead",
});
export const GET_OPTIONS: KnownOptions = new KnownOptions(READ_OPTION_NAMES);
export const RANGE_OPTIONS: KnownOptions = new KnownOptions(
  [...FILTERED_SPAN_OPTION_NAMES, "limit", "reverse", "separator", "acrossCompaction", ...READ_OPTION_NAMES],
  NO_KEY,
);
export const ENTRY_OPTIONS: KnownOptions = new KnownOptions(["values", ...READ_OPTION_NAMES], {
  withoutLocks: "not supported for a single key; check isLock instead",
});
export const ENTRIES_OPTIONS: KnownOptions = new KnownOptions(
  [...FILTERED_SPAN_OPTION_NAMES, "limit", "reverse", "separator", "from", "values", ...READ_OPTION_NAMES],
  NO_KEY,
);
export const HISTORY_OPTIONS: KnownOptions = new KnownOptions(["limit", ...READ_OPTION_NAMES]);
export const LOG_OPTIONS: KnownOptions = new KnownOptions([
  ...SPAN_OPTION_NAMES,
  "key",
  "after",
  "since",
  "until",
  "user",
  "values",
  "withLocks",
  "limit",
  ...READ_OPTION_NAMES,
]);
export const STAMP_OPTIONS: KnownOptions = new KnownOptions([...CALL_OPTION_NAMES, "serializable"], {
  revision: "not supported; to select a change, pass it as { key, modRevision }",
});
export const SPAN_OPTIONS: KnownOptions = new KnownOptions([...SPAN_OPTION_NAMES, "limit"], {
  ...NO_KEY,
  withoutLocks: "not supported in a condition",
});
export const DELETED_SPAN_OPTIONS: KnownOptions = new KnownOptions(FILTERED_SPAN_OPTION_NAMES, {
  ...NO_KEY,
  ...NO_CONDITIONS,
  limit: "not supported; every key in the range would be deleted",
});
export const WATCH_OPTIONS: KnownOptions = new KnownOptions([
  ...FILTERED_SPAN_OPTION_NAMES,
  "key",
  "from",
  "after",
  "withState",
  ...CALL_OPTION_NAMES,
]);
export const LOCK_OPTIONS: KnownOptions = new KnownOptions([
  "ttlMs",
  "waitMs",
  "value",
  "limit",
  ...CALL_OPTION_NAMES,
]);
export const LEAD_OPTIONS: KnownOptions = new KnownOptions(["ttlMs", "value", "signal"], {
  limit: "not supported, because an election has one leader; use withLock",
  waitMs: "not supported; use signal to end the campaign",
  timeoutMs: "not supported; use signal to end the campaign",
});
export const CACHE_OPTIONS: KnownOptions = new KnownOptions(
  [...FILTERED_SPAN_OPTION_NAMES, "maxBytes", "waitForCluster", ...CALL_OPTION_NAMES],
  NO_KEY,
);
export const REGISTER_OPTIONS: KnownOptions = new KnownOptions([
  "ttlMs",
  "onLoss",
  "shared",
  "waitForCluster",
  ...CALL_OPTION_NAMES,
]);
export const NAMESPACE_OPTIONS: KnownOptions = new KnownOptions(["codec"], {
  fromBytes: "pass the codec as { codec }",
  decode: "pass the codec as { codec }",
});
const NOT_IN_UPDATE = "not supported in an update";
export const RANGE_IN_UPDATE_OPTIONS: KnownOptions = new KnownOptions(SPAN_OPTION_NAMES, {
  ...NO_KEY,
  withLocks: NOT_IN_UPDATE,
  withoutLocks: NOT_IN_UPDATE,
  limit: NOT_IN_UPDATE,
  reverse: NOT_IN_UPDATE,
  revision: NOT_IN_UPDATE,
});
export const LEASE_OPTIONS: KnownOptions = new KnownOptions([
  "keepAlive",
  "endsWithKeys",
  ...CALL_OPTION_NAMES,
]);
export const REPLICAS_OPTIONS: KnownOptions = new KnownOptions(["waitMs", ...CALL_OPTION_NAMES]);
export const NEW_MEMBER_OPTIONS: KnownOptions = new KnownOptions(["learner", ...CALL_OPTION_NAMES]);
export const SETTINGS_OPTIONS: KnownOptions = new KnownOptions([
  "quotaBytes",
  "historyBytes",
  "historyMs",
  "historyChanges",
]);

/** Whether KV_PUT alone can carry out a put with these options. */
export function isPlainPut(options: object): boolean {
  for (const name in options)
    if (name !== "ifRevision" && name !== "timeoutMs" && name !== "signal") return false;
  // Also test each option by name, because `for…in` skips the getters of a class.
  return isOptionsObject(options) && !EXTENDED_PUT_OPTION_NAMES.some((name) => name in options);
}
