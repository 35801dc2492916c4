import { KvStatus } from "../gen/kv.ts";
import { ETCD_DENIED, HISTORY_COMPACTED } from "../protocol/frozen-texts.ts";
import { compactedWatchText, statusText } from "../protocol/refusal.ts";

export type EtcdErrorCode =
  /** The etcd member cannot serve requests now. A retry may succeed later, or on another member. */
  | "UNREACHABLE"
  | "NO_LEADER"
  | "NO_ANSWER"
  | "BUSY"
  | "TOKEN_OLD"
  | "NO_AUTHENTICATION"
  | "NOT_AUTHENTICATED"
  | "DENIED"
  | "NO_SPACE"
  | "CORRUPT"
  | "UNSAFE_VERSION"
  | "REQUEST_TOO_LARGE"
  | "RESPONSE_TOO_LARGE"
  | "COMPACTED"
  | "FUTURE_REVISION"
  | "NO_LEASE"
  | "LEASE_EXISTS";

/** An error that ends a client's call with the given status. */
export class Refused extends Error {
  override readonly name: string = "Refused";
  readonly status: KvStatus;

  constructor(status: KvStatus, message: string = statusText(status)) {
    super(message);
    this.status = status;
  }
}

/** A failed request to etcd, either rejected by etcd or lost in the network. */
export class EtcdError extends Refused {
  override readonly name: string = "EtcdError";
  readonly code: EtcdErrorCode;

  constructor(code: EtcdErrorCode, status: KvStatus, message?: string) {
    super(status, message);
    this.code = code;
  }

  get isTransient(): boolean {
    return ["UNREACHABLE", "NO_LEADER", "NO_ANSWER", "BUSY", "TOKEN_OLD"].includes(this.code);
  }
}

export function hasCode(error: unknown, code: EtcdErrorCode): error is EtcdError {
  return error instanceof EtcdError && error.code === code;
}

/** Returns a `catch` handler that turns errors with this code into undefined, and rethrows all others. */
export function unless(code: EtcdErrorCode): (error: unknown) => undefined {
  return (error) => {
    if (hasCode(error, code)) return undefined;
    throw error;
  };
}

export function compactedAt(oldest: number): EtcdError {
  const message = `${HISTORY_COMPACTED}: the oldest revision that can be read is ${oldest}`;
  return new EtcdError("COMPACTED", KvStatus.KV_COMPACTED, message);
}

export function watchCompactedAt(oldest: number): EtcdError {
  return new EtcdError("COMPACTED", KvStatus.KV_COMPACTED, compactedWatchText(oldest));
}

export const ETCD_FULL =
  "etcd is full (alarm NOSPACE); reads still work; free space with etcdctl del, compact and defrag, then run etcdctl alarm disarm; kv_client du shows what uses the space";

export const ETCD_CORRUPT =
  "etcd rejects writes because its members have different data (alarm CORRUPT); replace the member that etcdctl alarm list shows, then run etcdctl alarm disarm";

export const PROXY_CANNOT_RENEW =
  "with password authentication, etcd grpc-proxy cannot renew leases or locks on this version of etcd; add etcd's members to the gateway's --etcd";

class LearnerError extends EtcdError {
  constructor() {
    super(
      "UNREACHABLE",
      KvStatus.KV_UNAVAILABLE,
      "this etcd member is a learner; list only voting members in --etcd",
    );
  }
}

export function isFromLearner(error: unknown): boolean {
  return error instanceof LearnerError;
}

export function strayText(url: string): string {
  return `etcd at ${url} belongs to another cluster, and is not used; check which cluster has your data, then either restart the gateway with all its members in --etcd or rejoin this member`;
}

export function timedOut(url: string): EtcdError {
  return etcdErrorOf(url, "deadline exceeded");
}

export function responseTooLarge(): EtcdError {
  return new EtcdError(
    "RESPONSE_TOO_LARGE",
    KvStatus.KV_TOO_LARGE,
    "the response from etcd is too large; request fewer keys",
  );
}

const { KV_UNAVAILABLE, KV_INVALID, KV_TOO_LARGE } = KvStatus;

/** etcd's errors, recognised by their text as in etcd's own client, because they share only a few gRPC codes. */
const KNOWN: readonly (readonly [RegExp, EtcdErrorCode, KvStatus, string?])[] = [
  [
    /etcdserver: no leader/,
    "NO_LEADER",
    KV_UNAVAILABLE,
    "etcd has no leader: is a majority of its members up?",
  ],
  [/too many requests/, "BUSY", KvStatus.KV_BUSY, "etcd is overloaded; retry later"],
  [
    /invalid auth token|revision (of auth store|in header) is old/,
    "TOKEN_OLD",
    KV_UNAVAILABLE,
    "the gateway's login to etcd has expired; try again",
  ],
  [
    /user name is empty/,
    "TOKEN_OLD",
    KV_UNAVAILABLE,
    "etcd requires authentication; start kv_server with --etcd-user or --etcd-cert",
  ],
  [/authentication is not enabled/, "NO_AUTHENTICATION", KV_UNAVAILABLE],
  [
    /authentication failed/,
    "NOT_AUTHENTICATED",
    KV_UNAVAILABLE,
    "etcd rejected the name and password of --etcd-user",
  ],
  [
    /(etcdserver|auth): permission denied/,
    "DENIED",
    KV_INVALID,
    `${ETCD_DENIED}. That user needs access to these keys and to the prefix __sundial/, read access to all keys for watches, the log and lease lists, and the root role for compaction`,
  ],
  [/corrupt cluster/, "CORRUPT", KV_UNAVAILABLE, ETCD_CORRUPT],
  [/database space exceeded/, "NO_SPACE", KvStatus.KV_NO_SPACE, ETCD_FULL],
  [
    /too many operations/,
    "REQUEST_TOO_LARGE",
    KV_TOO_LARGE,
    "the request needs more checks or operations than etcd allows in one transaction (--max-txn-ops, 128 by default)",
  ],
  [
    /request is too large|grpc: received message larger/,
    "REQUEST_TOO_LARGE",
    KV_TOO_LARGE,
    "the request is larger than etcd allows (its --max-request-bytes, 1.5 MiB by default)",
  ],
  [/revision has been compacted/, "COMPACTED", KvStatus.KV_COMPACTED],
  [/is a future revision/, "FUTURE_REVISION", KvStatus.KV_FUTURE_REVISION],
  [/lease not found/, "NO_LEASE", KvStatus.KV_GONE],
  [/lease already exists/, "LEASE_EXISTS", KvStatus.KV_BUSY],
];

/**
 * Classifies the failure of a request that may have reached etcd.
 * @param details  the message of a gRPC status, the reason why etcd cancelled a watch, or a network error
 */
export function etcdErrorOf(url: string, details: string): EtcdError {
  if (details.includes("not supported for learner")) return new LearnerError();
  const known = KNOWN.find(([pattern]) => pattern.test(details));
  if (known !== undefined) return new EtcdError(known[1], known[2], known[3]);
  return new EtcdError("NO_ANSWER", KV_UNAVAILABLE, `etcd at ${url}: ${commonReasonIn(details) ?? details}`);
}

/** Describes the failure of a request that was never sent. */
export function unreachable(url: string, details: string): EtcdError {
  const reason =
    commonReasonIn(details) ??
    `no connection (${details.replace(/\s+/g, " ").trim()}); check http:// or https://, --etcd-cacert, --etcd-cert and --etcd-key`;
  return new EtcdError("UNREACHABLE", KV_UNAVAILABLE, `etcd at ${url}: ${reason}`);
}

function commonReasonIn(details: string): string | undefined {
  if (/deadline exceeded/i.test(details)) return "no answer in time";
  if (details.includes("REFUSED_STREAM")) return "the member is stopping or overloaded (REFUSED_STREAM)";
  if (details.includes("ECONNREFUSED")) return "connection refused";
  return details.startsWith("getaddrinfo") ? "the name was not found" : undefined;
}
