import { kindOf } from "./key-value-bytes.ts";

/*
 * Programs in JavaScript can give anything as options. Fields of their own are ignored, since an object often serves
 * several purposes. A field is taken for a mistake where it looks like an option of the method, or is known to ask for
 * something that the method would not do.
 */

const OF_CALLS = ["timeoutMs", "signal"];
const OF_READS = [...OF_CALLS, "revision", "serializable"];
const OF_SPANS = ["prefix", "start", "end"];
const FLAGS: ReadonlySet<string> = new Set([
  "serializable",
  "reverse",
  "acrossCompaction",
  "ifAbsent",
  "ifExists",
  "keepLease",
  "values",
  "withState",
  "keepAlive",
  "endsWithKeys",
  "learner",
]);

/** What other stores, or other methods, call an option; in lower case. */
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
  values: ["value", "withvalues"],
  prefix: ["startswith", "withprefix", "keyprefix", "match", "pattern", "prefixes"],
  key: ["keys"],
  start: ["gt", "gte", "startkey", "from"],
  end: ["lt", "lte", "endkey", "rangeend", "to", "stop"],
  revision: ["rev", "atrevision"],
  from: ["revision", "rev", "since", "fromrevision", "startrevision"],
  servers: ["server", "endpoints", "hosts"],
  quotaBytes: ["quota"],
  historyBytes: ["historysize"],
  historyMs: ["historyage"],
};

const CONDITION = "this method does not accept conditions; use txn().if(…)";
const NO_CONDITIONS = { ifRevision: CONDITION, ifAbsent: CONDITION };
const NO_KEY = { key: "specify a range as { prefix } or { start, end }" };

/** The options of a method. */
export class KnownOptions {
  private readonly names: readonly string[];
  private readonly refused: Readonly<Record<string, string>>;

  /** @param refused  options of other methods that must not be ignored here, with the reason */
  constructor(names: readonly string[], refused: Readonly<Record<string, string>> = {}) {
    this.names = names;
    this.refused = refused;
  }

  /** @throws TypeError */
  check<Options extends object>(options: Options): Options {
    if (typeof options !== "object" || options === null || Symbol.iterator in options || "then" in options)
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

  private problemOf(name: string, value: unknown, options: object): string | undefined {
    if (this.names.includes(name))
      return FLAGS.has(name) && value && value !== true
        ? `must be true or false; got ${kindOf(value)}`
        : undefined;
    // Beside the real option, a field that looks like it is the caller's own.
    const meant = this.names.find((known) => !(known in options) && isMeant(known, name));
    if (meant !== undefined) return `unknown option; did you mean ${meant}?`;
    if (/^if[A-Z_]/.test(name) && this.names.includes("ifRevision")) return "unknown condition";
    if (name === "key" && OF_SPANS.some((bound) => bound in options)) return undefined;
    return value === false
      ? undefined
      : Object.entries(this.refused).find(([known]) => isMeant(known, name))?.[1];
  }
}

function isMeant(known: string, given: string): boolean {
  const right = known.toLowerCase();
  const typed = given.toLowerCase().replaceAll(/(?<=.)[_-]/g, "");
  if (typed === right || `${typed}ms` === right || OTHER_NAMES[known]?.includes(typed) === true) return true;
  // Plurals, and short words with another letter, are too often words of their own.
  return typed !== `${right}s` && isOneSlipApart(right, typed, right.length <= 4);
}

/** A letter is missing, added, wrong, or has changed places with the next. */
function isOneSlipApart(a: string, b: string, onlySwapped: boolean): boolean {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at += 1;
  const sameFrom = (inA: number, inB: number): boolean => a.slice(at + inA) === b.slice(at + inB);
  const isSwapped = a[at] === b[at + 1] && a[at + 1] === b[at] && sameFrom(2, 2);
  return isSwapped || (!onlySwapped && (sameFrom(1, 0) || sameFrom(0, 1) || sameFrom(1, 1)));
}

export const OF_CLIENT: KnownOptions = new KnownOptions([
  "servers",
  "timeoutMs",
  "tryTimeoutMs",
  "transport",
  "onOutage",
]);
export const OF_CALL: KnownOptions = new KnownOptions(OF_CALLS);
export const OF_PUT: KnownOptions = new KnownOptions([
  "ifRevision",
  "ifAbsent",
  "ifExists",
  "lease",
  "ttlMs",
  "keepLease",
  ...OF_CALLS,
]);
export const OF_DELETE: KnownOptions = new KnownOptions(["ifRevision", ...OF_CALLS], {
  ifAbsent: "only put accepts this condition",
});
export const OF_TRANSACTION: KnownOptions = new KnownOptions(OF_CALLS, NO_CONDITIONS);
export const OF_ADD: KnownOptions = new KnownOptions([...OF_CALLS, "ttlMs", "ifExists"], {
  ...NO_CONDITIONS,
  lease: "only put can attach a key to a lease",
});
/** Of what takes none. */
export const OF_STEP: KnownOptions = new KnownOptions([], NO_CONDITIONS);
export const OF_PUT_IN_TRANSACTION: KnownOptions = new KnownOptions(["lease", "keepLease"], {
  ...NO_CONDITIONS,
  ifExists: CONDITION,
  ttlMs: "not supported in a transaction; pass a lease from leases.grant instead",
});
export const OF_GET: KnownOptions = new KnownOptions(OF_READS);
export const OF_RANGE: KnownOptions = new KnownOptions(
  [...OF_SPANS, "limit", "reverse", "separator", "acrossCompaction", ...OF_READS],
  NO_KEY,
);
export const OF_ENTRY: KnownOptions = new KnownOptions(["values", ...OF_READS]);
export const OF_ENTRIES: KnownOptions = new KnownOptions(
  [...OF_SPANS, "limit", "reverse", "separator", "from", "values", ...OF_READS],
  NO_KEY,
);
export const OF_HISTORY: KnownOptions = new KnownOptions(["limit", ...OF_READS]);
export const OF_SPAN: KnownOptions = new KnownOptions([...OF_SPANS, "limit"], NO_KEY);
export const OF_DELETED_SPAN: KnownOptions = new KnownOptions(OF_SPANS, {
  ...NO_KEY,
  ...NO_CONDITIONS,
  limit: "not supported; every key in the range would be deleted",
});
export const OF_WATCH: KnownOptions = new KnownOptions([
  ...OF_SPANS,
  "key",
  "from",
  "after",
  "withState",
  ...OF_CALLS,
]);
export const OF_LOCK: KnownOptions = new KnownOptions(["ttlMs", "waitMs", "value", ...OF_CALLS]);
export const OF_LEASE: KnownOptions = new KnownOptions(["keepAlive", "endsWithKeys", ...OF_CALLS]);
export const OF_REPLICAS: KnownOptions = new KnownOptions(["waitMs", ...OF_CALLS]);
export const OF_NEW_MEMBER: KnownOptions = new KnownOptions(["learner", ...OF_CALLS]);
export const OF_SETTINGS: KnownOptions = new KnownOptions([
  "quotaBytes",
  "historyBytes",
  "historyMs",
  "historyChanges",
]);
