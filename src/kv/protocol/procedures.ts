import type { CallContext, Procedure } from "../../oncrpc/procedure.ts";
import type { Codec } from "../../xdr/index.ts";
import {
  KV_ACCESS,
  KV_CHANGE_ACCESS,
  KV_CHANGE_MEMBERS,
  KV_CHANGE_SETTINGS,
  KV_COMPACT,
  KV_DELETE,
  KV_ENTRIES,
  KV_GET,
  KV_HISTORY,
  KV_HISTORY_BYTES,
  KV_HISTORY_CHANGES,
  KV_HISTORY_MS,
  KV_JOURNAL,
  KV_LEASE_GRANT,
  KV_LEASE_RENEW,
  KV_LEASE_REVOKE,
  KV_LEASES,
  KV_LIST,
  KV_LOCK,
  KV_LOCK_WAIT,
  KV_MAY_ADMINISTER,
  KV_MAY_READ,
  KV_MAY_WRITE,
  KV_MEMBERS,
  KV_METRICS,
  KV_MOVE_LEADER,
  KV_NULL,
  KV_PREFERRED_LEADER,
  KV_PREFERRED_LEADERS_MAX,
  KV_PUT,
  KV_QUOTA_BYTES,
  KV_RANGE,
  KV_REPLICAS,
  KV_ROUND_TRIPS,
  KV_SESSION_MIN_MS,
  KV_SETTINGS,
  KV_SNAPSHOT_HISTORY,
  KV_SNAPSHOT_OPEN,
  KV_SNAPSHOT_READ,
  KV_STATUS,
  KV_STORAGE,
  KV_TXN,
  KV_WAIT_MAX_MS,
  KV_WATCH,
  KV_WATCH_NO_DELETES,
  KV_WATCH_NO_PUTS,
  KV_WATCH_NO_VALUES,
  KV_WATCH_PREVIOUS,
  KV_WHOAMI,
  KvStatus,
  type KvV1Handlers,
} from "../gen/kv.ts";
import { ENTRY_FLAGS, isRevocation, type KeySpan, type KvLimits, type Problem } from "./arguments.ts";
import {
  ACCESS_LEVEL,
  COMPACTION_LEVEL,
  KEEP_LEASE_LEVEL,
  LEASE_LEVEL,
  REVOCATION_LEVEL,
  SITES_LEVEL,
  TRANSACTION_LEVEL,
} from "./feature-level.ts";
import { keyAfter, keyOrSpan } from "./key-prefix.ts";
import { queueOf, unfitGrant, unfitLeases, unfitLock } from "./lease.ts";
import { refusal } from "./refusal.ts";
import { addsToStore, keepsLease, touchedByTransaction, unfitTransaction } from "./transaction.ts";

export type { KeySpan, KvLimits, Problem } from "./arguments.ts";

/*
 * The properties of each procedure of the KV program. Dispatch, forwarding to the leader, rights checks and
 * retries are all derived from this table.
 */

/** `put`, `get`, …: as the generated handlers and clients have it. */
export type KvName = keyof KvV1Handlers;
export type ArgsOf<N extends KvName> =
  // biome-ignore lint/suspicious/noConfusingVoidType: the generated procedures use void
  Parameters<KvV1Handlers[N]> extends [infer Args, CallContext] ? Args : void;
export type ResOf<N extends KvName> = Awaited<ReturnType<KvV1Handlers[N]>>;

/** Which procedure is called: any of the generated ones. */
export interface KvCall extends Pick<Procedure<never, unknown>, "proc"> {
  /** See `KvProcedure`. */
  readonly since?: number | undefined;
}

/** The procedures whose calls become entries of the log. What each does is in `state/writes.ts`. */
export type WriteName =
  | "put"
  | "delete"
  | "txn"
  | "compact"
  | "changeSettings"
  | "changeAccess"
  | "leaseGrant"
  | "leaseRenew"
  | "leaseRevoke"
  | "lock"
  | "lockWait";

/**
 * Who answers, whichever server is asked:
 *
 *     here     that server, by itself
 *     read     that server, once it has all acknowledged writes; immediately with KV_SERIALIZABLE
 *     leader   the leader, to which the others forward the call
 *     log      the leader, once the call is committed as a log entry
 */
export type Route = Reading | "log";
type Reading = "here" | "read" | "leader";

/**
 * What a call is about. Its caller needs rights for it, and logs name it. A call that says nothing here is
 * refused once a cluster has rights.
 */
export interface Touched {
  /** It needs no right. */
  readonly open?: true;
  readonly reads?: readonly KeySpan[];
  readonly writes?: readonly KeySpan[];
  /** It names no keys, but needs the right to write at least one. */
  readonly forWriters?: true;
  /** True: the call is about the members of the cluster, its leader, its settings or rights. */
  readonly cluster?: true;
}

/**
 * What sending a call again does, when its answer was lost:
 *
 *     nothing     it only reads
 *     inSession   a second change, unless it comes with the same session and sequence
 *     sameEnd     nothing more than the first time: the call is idempotent, and a late copy undoes nothing
 *                 that matters
 */
export type Again = "nothing" | "inSession" | "sameEnd";

export interface KvProcedure<Args, Res, R extends Route = Route> {
  readonly call: Procedure<Args, Res>;
  readonly route: R;
  readonly touches: (args: Args) => Touched;
  readonly again: Again;
  /** Validates the arguments before the call is routed. Default: anything that decodes is valid. */
  readonly problem?: (args: Args, limits: KvLimits) => Problem | undefined;
  /** The level that introduced this kind of log entry, see `feature-level.ts`. Default: the first. */
  readonly since?: number;
  /** A higher one, where these arguments need it. */
  readonly sinceWith?: (args: Args) => number | undefined;
  /**
   * What it writes takes room for good, so it is refused when memory is nearly full or the quota is used up.
   */
  readonly adds?: (args: Args) => boolean;
  /** It can make room, so it is taken even when memory is too full for deletes. */
  readonly frees?: boolean;
  /** How long the caller allows it to wait for something to happen. Default: it does not wait. */
  readonly waitMs?: (args: Args) => number;
}

interface Keyed {
  readonly key: Uint8Array;
}

export interface WriteProcedure {
  readonly name: WriteName;
  readonly args: Codec<ArgsOf<WriteName>>;
}

const EMPTY = new Uint8Array(0);
const oneKey = ({ key }: Keyed): KeySpan => ({ start: key, end: keyAfter(key) });
const nothing = (): Touched => ({ open: true });
const readsKey = (args: Keyed): Touched => ({ reads: [oneKey(args)] });
const readsAll = (): Touched => ({ reads: [{ start: EMPTY, end: EMPTY }] });
const writesKey = (args: Keyed): Touched => ({ writes: [oneKey(args)] });
const forWriters = (): Touched => ({ forWriters: true });
const cluster = (): Touched => ({ cluster: true });

const emptyKey = ({ key }: Keyed): Problem | undefined =>
  key.length === 0 ? refusal(KvStatus.KV_INVALID, "a key must not be empty") : undefined;

function unfitPair(args: ArgsOf<"put">, { valueBytes }: KvLimits): Problem | undefined {
  const { length } = args.value;
  if (length <= valueBytes || args.key.length === 0) return emptyKey(args);
  return refusal(KvStatus.KV_TOO_LARGE, `the value has ${length} bytes; the limit is ${valueBytes}`);
}

/** All settings, in display order. */
export const SETTINGS: readonly number[] = [
  KV_HISTORY_BYTES,
  KV_HISTORY_MS,
  KV_HISTORY_CHANGES,
  KV_QUOTA_BYTES,
];

function unfitSetting({ changes }: ArgsOf<"changeSettings">): Problem | undefined {
  if (changes.filter(({ name }) => name === KV_PREFERRED_LEADER).length > KV_PREFERRED_LEADERS_MAX)
    return refusal(
      KvStatus.KV_INVALID,
      `at most ${KV_PREFERRED_LEADERS_MAX} servers can be preferred leaders`,
    );
  for (const { name, limit } of changes) {
    if (!SETTINGS.includes(name) && name !== KV_PREFERRED_LEADER)
      return refusal(KvStatus.KV_INVALID, `unknown setting ${name}`);
    if (name === KV_HISTORY_MS && limit > 0 && limit < KV_SESSION_MIN_MS)
      return refusal(KvStatus.KV_INVALID, "the history retention time must be at least 5 minutes");
  }
  return undefined;
}

const MAY = KV_MAY_READ | KV_MAY_WRITE | KV_MAY_ADMINISTER;

function unfitRights({ granted, revoked }: ArgsOf<"changeAccess">): Problem | undefined {
  for (const { who, denied, may, start, end } of [...granted, ...revoked]) {
    const invalid = (message: string): Problem => refusal(KvStatus.KV_INVALID, message);
    const isCertificate = /^cert:(0|[1-9A-F][0-9A-F]*)$/.test(who) && denied && may === MAY;
    if (!/^(user|group):./s.test(who) && !isCertificate)
      return invalid(`expected user:NAME or group:NAME; got "${who}"`);
    if (may === 0 || (may & ~MAY) !== 0) return invalid("unknown permission");
    if ((may & KV_MAY_ADMINISTER) !== 0 && start.length + end.length > 0)
      return invalid(
        "the admin permission applies to the whole cluster and cannot be limited to a key range",
      );
  }
  return undefined;
}

const waitMs = ({ waitMs }: { readonly waitMs: number }): number => Math.min(waitMs, KV_WAIT_MAX_MS);

const WATCH_FLAGS = KV_WATCH_NO_PUTS | KV_WATCH_NO_DELETES | KV_WATCH_NO_VALUES | KV_WATCH_PREVIOUS;

function unfitWatch({ spans, flags }: ArgsOf<"watch">): Problem | undefined {
  if (spans.length === 0) return refusal(KvStatus.KV_INVALID, "a watch needs at least one key range");
  return unknownFlags(flags & ~WATCH_FLAGS);
}

function unknownFlags(flags: number): Problem | undefined {
  if (flags === 0) return undefined;
  return refusal(
    KvStatus.KV_INVALID,
    "this server does not support all of these flags; it may need an upgrade",
  );
}

function unfitList({ separator }: { readonly separator: number }): Problem | undefined {
  return separator <= 0xff
    ? undefined
    : refusal(KvStatus.KV_INVALID, "the separator must be one byte (0 to 255)");
}

const LEASE_DEFAULTS = { route: "log", touches: forWriters, again: "sameEnd", since: LEASE_LEVEL } as const;

export const PROCEDURES: {
  readonly [N in KvName]: KvProcedure<ArgsOf<N>, ResOf<N>, N extends WriteName ? "log" : Reading>;
} = {
  null: { call: KV_NULL, route: "here", touches: nothing, again: "nothing" },
  put: {
    call: KV_PUT,
    route: "log",
    touches: writesKey,
    again: "inSession",
    adds: () => true,
    problem: unfitPair,
  },
  get: { call: KV_GET, route: "read", touches: readsKey, again: "nothing", problem: emptyKey },
  delete: { call: KV_DELETE, route: "log", touches: writesKey, again: "inSession", problem: emptyKey },
  range: { call: KV_RANGE, route: "read", touches: (args) => ({ reads: [args] }), again: "nothing" },
  status: { call: KV_STATUS, route: "here", touches: nothing, again: "nothing" },
  replicas: { call: KV_REPLICAS, route: "leader", touches: nothing, again: "nothing", waitMs },
  snapshotOpen: { call: KV_SNAPSHOT_OPEN, route: "read", touches: readsAll, again: "nothing" },
  snapshotRead: { call: KV_SNAPSHOT_READ, route: "here", touches: readsAll, again: "nothing" },
  members: { call: KV_MEMBERS, route: "leader", touches: nothing, again: "nothing" },
  changeMembers: { call: KV_CHANGE_MEMBERS, route: "leader", touches: cluster, again: "sameEnd" },
  moveLeader: { call: KV_MOVE_LEADER, route: "leader", touches: cluster, again: "sameEnd" },
  compact: {
    call: KV_COMPACT,
    frees: true,
    route: "log",
    touches: cluster,
    again: "sameEnd",
    since: COMPACTION_LEVEL,
    problem: ({ revision }) =>
      revision === 0 ? refusal(KvStatus.KV_INVALID, "the revision must be at least 1") : undefined,
  },
  snapshotHistory: { call: KV_SNAPSHOT_HISTORY, route: "here", touches: readsAll, again: "nothing" },
  settings: { call: KV_SETTINGS, route: "read", touches: nothing, again: "nothing" },
  changeSettings: {
    call: KV_CHANGE_SETTINGS,
    frees: true,
    route: "log",
    touches: cluster,
    again: "inSession",
    since: COMPACTION_LEVEL,
    sinceWith: ({ changes }) =>
      changes.some(({ name }) => name === KV_PREFERRED_LEADER) ? SITES_LEVEL : undefined,
    problem: unfitSetting,
  },
  list: {
    call: KV_LIST,
    route: "read",
    touches: ({ span }) => ({ reads: [span] }),
    again: "nothing",
    problem: unfitList,
  },
  entries: {
    call: KV_ENTRIES,
    route: "read",
    touches: ({ span }) => ({ reads: [keyOrSpan(span)] }),
    again: "nothing",
    problem: (args) => unknownFlags(args.flags & ~ENTRY_FLAGS) ?? unfitList(args),
  },
  history: { call: KV_HISTORY, route: "read", touches: readsKey, again: "nothing", problem: emptyKey },
  watch: {
    call: KV_WATCH,
    route: "here",
    touches: ({ spans }) => ({ reads: spans.map(keyOrSpan) }),
    again: "nothing",
    problem: unfitWatch,
    waitMs,
  },
  txn: {
    call: KV_TXN,
    route: "log",
    touches: touchedByTransaction,
    again: "inSession",
    since: TRANSACTION_LEVEL,
    sinceWith: (args) => (keepsLease(args) ? KEEP_LEASE_LEVEL : undefined),
    adds: addsToStore,
    problem: unfitTransaction,
  },
  // A lease has no recorded owner: any writer who knows its id can renew or revoke it.
  leaseGrant: { call: KV_LEASE_GRANT, ...LEASE_DEFAULTS, problem: unfitGrant },
  leaseRenew: { call: KV_LEASE_RENEW, ...LEASE_DEFAULTS, problem: unfitLeases },
  leaseRevoke: { call: KV_LEASE_REVOKE, ...LEASE_DEFAULTS, problem: unfitLeases },
  leases: { call: KV_LEASES, route: "read", touches: cluster, again: "nothing" },
  lock: {
    call: KV_LOCK,
    route: "log",
    touches: ({ name }) => ({ writes: [queueOf(name)] }),
    again: "inSession",
    since: LEASE_LEVEL,
    adds: () => true,
    problem: unfitLock,
  },
  lockWait: {
    call: KV_LOCK_WAIT,
    route: "log",
    touches: ({ place }) => writesKey({ key: place }),
    again: "sameEnd",
    since: LEASE_LEVEL,
    problem: ({ place }) => emptyKey({ key: place }),
    waitMs,
  },
  access: { call: KV_ACCESS, route: "read", touches: cluster, again: "nothing" },
  changeAccess: {
    call: KV_CHANGE_ACCESS,
    route: "log",
    touches: cluster,
    again: "sameEnd",
    since: ACCESS_LEVEL,
    sinceWith: ({ granted, revoked }) =>
      [...granted, ...revoked].some(isRevocation) ? REVOCATION_LEVEL : undefined,
    problem: unfitRights,
  },
  whoami: { call: KV_WHOAMI, route: "read", touches: nothing, again: "nothing" },
  metrics: { call: KV_METRICS, route: "here", touches: nothing, again: "nothing" },
  storage: { call: KV_STORAGE, route: "here", touches: nothing, again: "nothing" },
  roundTrips: { call: KV_ROUND_TRIPS, route: "here", touches: nothing, again: "nothing" },
  journal: { call: KV_JOURNAL, route: "here", touches: nothing, again: "nothing" },
};

export const NAMES = Object.keys(PROCEDURES) as KvName[];
const BY_NUMBER: ReadonlyMap<number, KvName> = new Map(
  NAMES.map((name) => [PROCEDURES[name].call.proc, name]),
);

/** Those whose calls become entries of the log, by their numbers. */
export const WRITES_BY_NUMBER: ReadonlyMap<number, WriteProcedure> = new Map(
  NAMES.filter(isWrite).map((name) => [
    PROCEDURES[name].call.proc,
    { name, args: PROCEDURES[name].call.args as Codec<ArgsOf<WriteName>> },
  ]),
);

/** The name of a procedure by its number on the wire; undefined: there is none. */
export function nameOf(proc: number): KvName | undefined {
  return BY_NUMBER.get(proc);
}

/** Whether its calls become entries of the log. */
export function isWrite(name: KvName): name is WriteName {
  return PROCEDURES[name].route === "log";
}

/** Whether other servers hand the call to the leader. */
export function isForwarded(proc: number): boolean {
  const name = nameOf(proc);
  return name !== undefined && (PROCEDURES[name].route === "leader" || isWrite(name));
}
