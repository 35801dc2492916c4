import type { Procedure } from "../../oncrpc/procedure.ts";
import { tcpTransport } from "../../oncrpc/stream/tcp-stream.ts";
import {
  KV_CHANGE_SETTINGS,
  KV_COMPACT,
  KV_DELETE,
  KV_ENTRIES,
  KV_GET,
  KV_HISTORY,
  KV_LIST,
  KV_LOCK,
  KV_PUT,
  KV_RANGE,
  KV_REPLICAS,
  KV_SETTINGS,
  KV_SNAPSHOT_OPEN,
  KV_TXN,
  KV_WAIT_MAX_MS,
  type KvBranch,
  type KvDeleteOk,
  type KvPutOk,
  type KvReplicasOk,
  KvStatus,
  type KvTxnOk,
} from "../gen/kv.ts";
import { type KvCall, nameOf, PROCEDURES } from "../procedures.ts";
import { ArgumentError } from "./argument-error.ts";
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
import { bypassesQueue } from "./call-queue.ts";
import { type ClientWorld, realWorld, type TransportFactory } from "./client-world.ts";
import type { ServerReport } from "./cluster-view.ts";
import { Delivery, type StatusResult } from "./delivery.ts";
import { endpointsOf } from "./endpoint.ts";
import {
  type KvEntriesOptions,
  type KvEntry,
  type KvEntryList,
  type KvEntryOptions,
  type KvHistoryOptions,
  type KvHistoryPage,
  listEntries,
  listHistory,
  readEntry,
} from "./entries.ts";
import { type HolderParts, holdersOf, type KvHolder } from "./holders.ts";
import type { KeepAlive } from "./keep-alive.ts";
import { type KvBytes, keyBytes, valueBytes } from "./key-value-bytes.ts";
import {
  ADD_OPTIONS,
  CALL_OPTIONS,
  CLIENT_OPTIONS,
  DELETE_OPTIONS,
  GET_OPTIONS,
  isPlainPut,
  LOCK_OPTIONS,
  PUT_OPTIONS,
  RANGE_OPTIONS,
  REPLICAS_OPTIONS,
  TRANSACTION_OPTIONS,
  WATCH_OPTIONS,
} from "./known-options.ts";
import { KvAccess } from "./kv-access.ts";
import { KvCluster } from "./kv-cluster.ts";
import type { KvSnapshot } from "./kv-snapshot.ts";
import { addExpiring, expiringPut, leasedPut } from "./leased-put.ts";
import { KvLease, KvLeases } from "./leases.ts";
import { countKeys, listKeys, pagesBackwards, pagesForwards } from "./lists.ts";
import { type KvLock, type KvLockOptions, type LockParts, lockOutcome, takeLock } from "./locks.ts";
import { type OnOutage, Outages } from "./outages.ts";
import {
  boundsOf,
  checkedInteger,
  checkedTimeout,
  consistencyOf,
  limitOf,
  limitsOf,
  revisionOf,
} from "./read-arguments.ts";
import { type KvKeyList, type KvPair, type KvRange, type KvServerReport, ownPair } from "./results.ts";
import { ServerList } from "./server-list.ts";
import { reportOf, reportWithStorage } from "./server-report.ts";
import { SessionPool } from "./session-pool.ts";
import {
  conditionOf,
  deleteOutcome,
  emptyOutcome,
  NO_SESSION,
  putOutcome,
  type REFUSED,
  type SessionArgs,
  transactionOutcome,
  writeInSession,
} from "./session-writes.ts";
import { type KvSettingChanges, type KvSettings, readSettings, settingsArgs } from "./settings.ts";
import {
  type Binding,
  deleteKeys,
  type KvKeysDeleted,
  type KvSpanOptions,
  KvTransaction,
  onlyReads,
} from "./transaction.ts";
import {
  type KvBatch,
  type KvChange,
  type KvWatchOptions,
  Watch,
  watchBatches,
  watchChanges,
} from "./watch.ts";
import { WatchLines } from "./watch-lines.ts";

export interface KvClientOptions {
  /**
   * The addresses of the servers, as `host:port`. A subset of the cluster is enough, because any server can
   * handle any call.
   */
  readonly servers: readonly string[];
  /** The timeout for a call, including all retries, in milliseconds. Default: 10,000. Maximum: 240,000. */
  readonly timeoutMs?: number;
  /**
   * How long to wait for one server before trying the next, in milliseconds. The time doubles after each
   * round through all servers. It is extended while the server works through a backlog. Default: 3,500.
   *
   * Keep it longer than the servers' `--request-timeout-ms`. A server without a quorum responds after that
   * time, and only its response proves that a write was not applied. A hung server is detected sooner.
   */
  readonly tryTimeoutMs?: number;
  /**
   * Creates the transport for each server. Use `certificates(directory)` for TLS. Default: unencrypted TCP.
   */
  readonly transport?: TransportFactory;
  /**
   * Called with the error when no server responds, and with undefined when a server responds again. Watches,
   * `holders` and calls that wait for a lock keep retrying during such an outage.
   */
  readonly onOutage?: OnOutage;
  /** @internal Default: the real one. */
  readonly world?: ClientWorld;
}

const DEFAULT_TIMEOUT_MS = 10_000;
const DEFAULT_TRY_TIMEOUT_MS = 3_500;

const NO_OPTIONS = {};

/**
 * A client of a Sundial cluster.
 *
 * ```ts
 * const kv = new KvClient({ servers: ["localhost:9001", "localhost:9002", "localhost:9003"] });
 * await kv.put("mykey", "Hello World");
 * const pair = await kv.get("mykey");
 * console.log(pair?.value.toString());
 * kv.close();
 * ```
 *
 * Any number of calls can run concurrently. They share one connection to the first working server in
 * `servers`, and fail over automatically. Each write is applied exactly once, even if the client has to
 * resend it. Do not modify a key or value buffer until its call has finished. Beyond 1,000 calls or 8 MiB in
 * flight, calls wait in a queue, and that time counts towards their timeout.
 *
 * A failed call rejects with a {@link KvError}:
 * - `KvLimitError`: a key or value has an invalid size, and nothing was sent.
 * - `KvConflictError` or `KvRefusedError`: a condition failed, or the server rejected the call.
 * - `KvUnavailableError`: no server completed the call in time.
 * - `KvUncertainError`: a write timed out, but may have been applied.
 * - `KvCancelledError`: the call was aborted, or the client was closed.
 *
 * An invalid option value causes a `RangeError`. A misspelled option causes a `TypeError`.
 */
export class KvClient {
  /** Lists and changes the members of the cluster. */
  readonly cluster: KvCluster = new KvCluster((procedure, options) => this.delivery(procedure, options));
  /** Manages leases, which delete their keys when their owner stops renewing them. */
  readonly leases: KvLeases;
  /** Manages the permissions of users and groups. */
  readonly access: KvAccess = new KvAccess((procedure, options) => this.delivery(procedure, options));
  private readonly servers: ServerList;
  private readonly timeoutMs: number;
  private readonly tryTimeoutMs: number;
  private readonly sessions: SessionPool;
  /** For all that lasts: watches, locks and leases. */
  private readonly parts: LockParts & HolderParts;

  /**
   * Creates a client. It does not connect until the first call.
   * @throws RpcAddressError if an address is not `host:port`
   * @throws RangeError if `servers` is empty or a timeout is out of range
   * @throws TypeError if `servers` is not an array of strings
   */
  constructor(options: KvClientOptions) {
    if (typeof options !== "object" || options === null || Array.isArray(options))
      throw new TypeError('options: expected an object, such as { servers: ["localhost:9001"] }');
    CLIENT_OPTIONS.check(options);
    const { servers, transport = tcpTransport, world = realWorld(transport) } = options;
    this.timeoutMs = checkedTimeout(options.timeoutMs ?? DEFAULT_TIMEOUT_MS);
    this.tryTimeoutMs = checkedTimeout(options.tryTimeoutMs ?? DEFAULT_TRY_TIMEOUT_MS);
    this.servers = new ServerList(endpointsOf(servers, world), world);
    this.sessions = new SessionPool(world);
    const keeping = {
      world,
      kept: new Set<KeepAlive>(),
      outages: new Outages(this.servers, options.onOutage),
    };
    this.leases = new KvLeases({ ...keeping, deliver: (call, rest) => this.delivery(call, rest) });
    this.parts = {
      ...keeping,
      lines: new WatchLines(this.servers),
      timeoutMs: this.timeoutMs,
      range: (rest) => this.range(rest),
      transact: (branches, rest) => this.transact(branches, rest),
      take: (args, rest) =>
        this.write(rest, KV_LOCK, lockOutcome, () => ({ session: NO_SESSION, sequence: 0, ...args })),
      leave: (place, timeoutMs) => this.leaveLock(place, timeoutMs),
    };
  }

  /** Sets `key` to `value`. Resolves when a majority of the servers has it on disk. */
  put(key: KvBytes, value: KvBytes, options: KvPutOptions = NO_OPTIONS): Promise<KvPutOk> {
    if (options !== NO_OPTIONS && !isPlainPut(options)) return this.putWith(key, value, options);
    return this.write(options, KV_PUT, putOutcome, () => ({
      session: NO_SESSION,
      sequence: 0,
      key: keyBytes(key),
      value: valueBytes(value),
      condition: conditionOf(options),
    }));
  }

  private async putWith(key: KvBytes, value: KvBytes, options: KvPutOptions): Promise<KvPutOk> {
    const {
      lease,
      ttlMs,
      keepLease,
      ifAbsent,
      ifExists,
      ifRevision = ifAbsent ? 0 : undefined,
    } = PUT_OPTIONS.check(options);
    if (ifAbsent && ifRevision !== 0) throw new ArgumentError("ifAbsent cannot be combined with ifRevision");
    if (options instanceof KvLease) throw new TypeError("options: pass a lease as { lease }");
    const limits = limitsOf(options);
    if (keepLease && (lease ?? ttlMs) !== undefined)
      throw new ArgumentError("keepLease cannot be combined with lease or ttlMs");
    if (ifExists && ifRevision !== undefined)
      throw new ArgumentError("ifExists cannot be combined with ifAbsent or ifRevision");
    const condition = ifExists ? "exists" : ifRevision;
    const put = (binding: Binding): Promise<KvPutOk> =>
      leasedPut(this, { key, value, binding, condition }, limits);
    if (keepLease) return put({ keepLease });
    if (lease !== undefined) return put({ lease });
    if (ttlMs !== undefined) return expiringPut(this.leases, ttlMs, limits, (own) => put({ lease: own }));
    if (ifExists) return put({});
    return this.put(key, value, { ...limits, ...(ifRevision !== undefined && { ifRevision }) });
  }

  /** Deletes `key`. Returns undefined, and changes nothing, if the key does not exist. */
  delete(key: KvBytes, options: KvWriteOptions = NO_OPTIONS): Promise<KvDeleteOk | undefined> {
    return this.write(options, KV_DELETE, deleteOutcome, () => ({
      session: NO_SESSION,
      sequence: 0,
      key: keyBytes(key),
      condition: conditionOf(DELETE_OPTIONS.check(options)),
    }));
  }

  /**
   * Atomically adds `number` to the key's value, a decimal integer. The addition is applied exactly once. A
   * missing key counts as 0.
   * @returns the new value
   */
  async add(key: KvBytes, number: number = 1, options: KvAddOptions = NO_OPTIONS): Promise<number> {
    const { results } = await addExpiring(this, key, number, ADD_OPTIONS.check(options));
    return results[0];
  }

  /**
   * Deletes a key range in batches of 1,000 keys. Other clients may see a larger range partly deleted.
   * @returns the number of deleted keys
   */
  async deleteRange(range: KvSpanOptions, options: KvCallOptions = NO_OPTIONS): Promise<number> {
    let sum = 0;
    for await (const { keys } of this.deletions(range, options)) sum += keys;
    return sum;
  }

  /** @internal Like `deleteRange`, but yields after each thousand keys. */
  deletions(range: KvSpanOptions, options: KvCallOptions = NO_OPTIONS): AsyncGenerator<KvKeysDeleted, void> {
    TRANSACTION_OPTIONS.check(options);
    return deleteKeys((branches) => this.transact(branches, options), range);
  }

  /**
   * Starts a transaction, which changes several keys atomically and can have conditions. See {@link
   * KvTransaction}.
   */
  txn(options: KvCallOptions = NO_OPTIONS): KvTransaction {
    TRANSACTION_OPTIONS.check(options);
    return new KvTransaction((branches) => this.transact(branches, options));
  }

  /** Reads `key`. Returns undefined if the key does not exist. */
  async get(key: KvBytes, options: KvReadOptions = NO_OPTIONS): Promise<KvPair | undefined> {
    // As the callback of `map` it is given an index.
    if (typeof options !== "number") GET_OPTIONS.check(options);
    const args = { key: keyBytes(key), revision: revisionOf(options), consistency: consistencyOf(options) };
    const delivery = this.delivery(KV_GET, options);
    const { result } = await delivery.carryOut(KV_GET, args);
    if (result.status === KvStatus.KV_OK) return ownPair(result.pair);
    if (result.status === KvStatus.KV_NOT_FOUND) return undefined;
    throw delivery.refusal(result);
  }

  /**
   * Reads as many pairs of a key range as fit in one response. Use {@link pages} or {@link scan} to read the
   * whole range.
   */
  async range(options: KvRangeOptions = NO_OPTIONS): Promise<KvRange> {
    if (RANGE_OPTIONS.check(options).reverse === true) return (await this.pages(options).next()).value!;
    const { start, end } = boundsOf(options);
    const args = {
      start,
      end,
      limit: limitOf(options),
      revision: revisionOf(options),
      consistency: consistencyOf(options),
    };
    const delivery = this.delivery(KV_RANGE, options);
    const { result } = await delivery.carryOut(KV_RANGE, args);
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
    const { pairs, more, revision } = result.ok;
    return { pairs: pairs.map(ownPair), more, revision };
  }

  /** Reads a key range page by page. All pages are read at the revision of the first page. */
  async *pages(options: KvRangeOptions = NO_OPTIONS): AsyncGenerator<KvRange, void> {
    if (RANGE_OPTIONS.check(options).reverse === true)
      return yield* pagesBackwards(() => this.delivery(KV_LIST, options), options);
    yield* pagesForwards((rest) => this.range(rest), options);
  }

  /** Reads pairs one by one, all at the same revision. */
  async *scan(options: KvRangeOptions = NO_OPTIONS): AsyncGenerator<KvPair, void> {
    for await (const { pairs } of this.pages(options)) yield* pairs;
  }

  /**
   * Lists keys without their values, page by page. With `separator`, keys are grouped into levels, as `ls`
   * shows directories.
   *
   * ```ts
   * for await (const { entries } of kv.list({ prefix: "user/", separator: "/" }))
   *   for (const { key, isLevel } of entries) console.log(key.toString(), isLevel);
   * ```
   */
  list(options: KvListOptions = NO_OPTIONS): AsyncGenerator<KvKeyList, void> {
    return listKeys(() => this.delivery(KV_LIST, options), options);
  }

  /**
   * Reads the size, revisions and lease of `key`, and also its value if `values` is set. Returns undefined if
   * the key does not exist.
   */
  entry(key: KvBytes, options: KvEntryOptions = NO_OPTIONS): Promise<KvEntry | undefined> {
    return readEntry(() => this.delivery(KV_ENTRIES, options), key, options);
  }

  /** Lists keys like {@link list}, and includes the metadata that {@link entry} returns. */
  entries(options: KvEntriesOptions = NO_OPTIONS): AsyncGenerator<KvEntryList, void> {
    return listEntries(() => this.delivery(KV_ENTRIES, options), options);
  }

  /** Reads the changes of `key` up to `revision`, page by page and newest first. Deletions are included. */
  history(key: KvBytes, options: KvHistoryOptions = NO_OPTIONS): AsyncGenerator<KvHistoryPage, void> {
    return listHistory(() => this.delivery(KV_HISTORY, options), key, options);
  }

  /**
   * Counts the keys in a range. At the current revision, counting millions of keys is as fast as counting a
   * few.
   */
  count(options: KvCountOptions = NO_OPTIONS): Promise<number> {
    return countKeys(() => this.delivery(KV_LIST, options), options);
  }

  /**
   * Yields each change exactly once and in order, until the caller leaves the loop. If a server fails, the
   * watch continues on another server. If no server responds, the watch keeps retrying unless the call sets
   * `timeoutMs`. Throws `KvRefusedError` (code `COMPACTED`) if changes were compacted before they could be
   * delivered.
   *
   * ```ts
   * for await (const { kind, key, value } of kv.watch({ prefix: "user/", withState: true })) …
   * ```
   */
  watch(options: KvWatchOptions = NO_OPTIONS): AsyncGenerator<KvChange, void> {
    return watchChanges(this.parts, checkedWatch(options));
  }

  /**
   * Like {@link watch}, but yields one batch per revision. It also reports when the watch is established, and
   * provides positions from which a later watch can resume.
   *
   * ```ts
   * for await (const { changes, position } of kv.watchBatches({ prefix: "user/", withState: true, after: stored })) …
   * ```
   */
  watchBatches(options: KvWatchOptions = NO_OPTIONS): AsyncGenerator<KvBatch, void> {
    return watchBatches(this.parts, checkedWatch(options));
  }

  /**
   * Acquires the lock `name`, waiting if necessary. The lock is renewed automatically until it is released.
   * See {@link KvLock} for why the protected resource should check the fencing token.
   *
   * ```ts
   * await using lock = await kv.lock("jobs"); // a KvTakenError when `waitMs` has passed
   * ```
   */
  async lock(name: KvBytes, options: KvLockOptions = NO_OPTIONS): Promise<KvLock> {
    return takeLock(this.parts, name, LOCK_OPTIONS.check(options));
  }

  /** Runs `work` while holding the lock. `work` must stop when `lock.signal` is aborted. */
  async withLock<T>(
    name: KvBytes,
    work: (lock: KvLock) => Promise<T>,
    options: KvLockOptions = NO_OPTIONS,
  ): Promise<T> {
    const lock = await this.lock(name, options);
    try {
      return await work(lock);
    } finally {
      await lock.release();
    }
  }

  /**
   * Yields the current holder of the lock `name`, and then each new holder. Yields undefined when the lock is
   * free. Use this to observe an election, which is a lock with a value.
   */
  holders(name: KvBytes, options: KvCallOptions = NO_OPTIONS): AsyncGenerator<KvHolder | undefined, void> {
    return holdersOf(this.parts, name, CALL_OPTIONS.check(options));
  }

  /** Returns how many servers have `revision` on disk. An acknowledged write is always on a majority. */
  async replicas(revision: number, options: KvReplicasOptions = NO_OPTIONS): Promise<KvReplicasOk> {
    const waitMs = checkedInteger("waitMs", REPLICAS_OPTIONS.check(options).waitMs ?? 0);
    if (waitMs > KV_WAIT_MAX_MS)
      throw new ArgumentError(`waitMs must be at most ${KV_WAIT_MAX_MS}; got ${waitMs}`);
    const delivery = this.delivery(KV_REPLICAS, options, waitMs);
    const args = { revision: checkedInteger("revision", revision), waitMs };
    const { result } = await delivery.carryOut(KV_REPLICAS, args);
    if (result.status === KvStatus.KV_OK) return result.ok;
    throw delivery.refusal(result);
  }

  /**
   * Discards the history before `revision`, so that older revisions can no longer be read. The servers then
   * reclaim the space.
   * @returns the oldest readable revision, which is higher than `revision` if an earlier compaction went
   *   further
   */
  async compact(revision: number, options: KvCallOptions = NO_OPTIONS): Promise<number> {
    const delivery = this.delivery(KV_COMPACT, CALL_OPTIONS.check(options));
    const { result } = await delivery.carryOut(KV_COMPACT, {
      revision: checkedInteger("revision", revision),
    });
    if (result.status === KvStatus.KV_OK) return result.ok.oldest;
    throw delivery.refusal(result);
  }

  /** Returns the cluster-wide limits and the current usage of each. */
  settings(options: Omit<KvReadOptions, "revision"> = NO_OPTIONS): Promise<KvSettings> {
    return readSettings(this.delivery(KV_SETTINGS, options), consistencyOf(options));
  }

  /** Changes cluster-wide limits without a restart. */
  changeSettings(changes: KvSettingChanges, options: KvCallOptions = NO_OPTIONS): Promise<void> {
    return this.write(options, KV_CHANGE_SETTINGS, emptyOutcome, () => settingsArgs(changes));
  }

  /**
   * Opens a snapshot of the whole store for a backup; see {@link KvSnapshot}. The timeout applies to each
   * chunk. With `serializable`, the snapshot has one server's data and does not require a quorum.
   */
  async snapshot(options: Omit<KvReadOptions, "revision"> = NO_OPTIONS): Promise<KvSnapshot> {
    const { KvSnapshot } = await import("./kv-snapshot.ts");
    return KvSnapshot.open(() => this.delivery(KV_SNAPSHOT_OPEN, options), consistencyOf(options));
  }

  /**
   * Requests the status of each server, without retries. The result also has an entry for each server that is
   * down.
   * @throws KvCancelledError if the call is cancelled
   */
  async status({ timeoutMs, signal }: KvCallOptions = NO_OPTIONS): Promise<KvServerReport[]> {
    const limitMs = checkedTimeout(timeoutMs ?? Math.min(this.tryTimeoutMs, this.timeoutMs));
    const { servers } = this;
    return Promise.all(servers.endpoints.map((endpoint) => reportOf(servers, endpoint, limitMs, signal)));
  }

  /** @internal Like `status`, and adds each server's log position for `kv_client status`. */
  statusWithStorage(): Promise<ServerReport[]> {
    const limitMs = Math.min(this.tryTimeoutMs, this.timeoutMs);
    const { servers } = this;
    return Promise.all(servers.endpoints.map((endpoint) => reportWithStorage(servers, endpoint, limitMs)));
  }

  /**
   * Closes the client. Pending and later calls fail with `KvCancelledError` (code `CLOSED`). Locks and leases
   * are no longer renewed: their signals are aborted, and they expire after their TTL.
   */
  close(): void {
    for (const alive of this.parts.kept) alive.lose("the client is closed");
    this.parts.lines.close();
    this.servers.close();
  }

  /** Bypasses the queue, because other clients are waiting for the lock. */
  private leaveLock(key: Uint8Array, timeoutMs: number): Promise<unknown> {
    const args = { session: NO_SESSION, sequence: 0, key, condition: conditionOf(NO_OPTIONS) };
    const delivery = this.delivery(KV_DELETE, { timeoutMs }, 0, false);
    return writeInSession(this.sessions, delivery, KV_DELETE, args, deleteOutcome);
  }

  /** @internal A watch that its caller reads page by page. */
  pagedWatch(options: KvWatchOptions): Watch {
    return new Watch(this.parts, checkedWatch(options));
  }

  /** @internal The connections for long polls. */
  get lines(): WatchLines {
    return this.parts.lines;
  }

  /** @internal A transaction that only reads is delivered as a read, so its outcome is never uncertain. */
  async transact(
    branches: readonly KvBranch[],
    options: KvCallOptions,
    sessions: SessionPool = this.sessions,
  ): Promise<KvTxnOk> {
    const args = { session: NO_SESSION, sequence: 0, branches };
    const delivery = this.delivery(KV_TXN, options, 0, true, !onlyReads(branches));
    return writeInSession(sessions, delivery, KV_TXN, args, transactionOutcome);
  }

  /** @internal */
  delivery(
    { proc }: KvCall,
    options: KvCallOptions,
    extraMs: number = 0,
    usesQueue: boolean = !bypassesQueue(proc),
    isWrite: boolean = PROCEDURES[nameOf(proc)!].again !== "nothing",
  ): Delivery {
    const timeoutMs = options.timeoutMs === undefined ? this.timeoutMs : checkedTimeout(options.timeoutMs);
    return new Delivery(this.servers, {
      timeoutMs: timeoutMs + extraMs,
      tryTimeoutMs: this.tryTimeoutMs + extraMs,
      signal: options.signal,
      isWrite,
      usesQueue,
    });
  }

  /**
   * @internal
   * @param argsOf  the arguments except the session; may throw, for invalid keys and values
   */
  write<Args extends SessionArgs, Res extends StatusResult, Outcome>(
    options: KvWriteOptions,
    procedure: Procedure<Args, Res>,
    outcomeOf: (result: Res["result"]) => Outcome | typeof REFUSED,
    argsOf: () => Args,
    sessions: SessionPool = this.sessions,
  ): Promise<Outcome> {
    try {
      return writeInSession(sessions, this.delivery(procedure, options), procedure, argsOf(), outcomeOf);
    } catch (error) {
      return Promise.reject(error);
    }
  }
}

function checkedWatch(options: KvWatchOptions): KvWatchOptions {
  const { timeoutMs } = WATCH_OPTIONS.check(options);
  if (timeoutMs !== undefined) checkedTimeout(timeoutMs);
  return options;
}
