/**
 * This folder keeps one client from hurting the others (docs/reference/limits.md). Every call passes these
 * budgets:
 *
 * - `UploadQueue` leaves a large call unread until there is room for it.
 * - `TurnBudget` divides the CPU time of each turn of the event loop between the connections.
 * - A `MemoryPool` bounds what waiting calls hold. Long polls have their own pool, so they cannot crowd out other calls.
 * - `WorkWindow` bounds the work that is queued inside the engine.
 *
 * Start reading at `Fairness.admitting`.
 */

import { heapLimitBytes } from "../../../base/memory-limit.ts";
import { SERVER_UNFINISHED_LIMIT_BYTES, UPLOAD_BYTES } from "../../../oncrpc/policy.ts";
import type { CallContext } from "../../../oncrpc/procedure.ts";
import type { BudgetFactory } from "../../../oncrpc/server/rpc-connection.ts";
import type { ThrottleReason } from "../../events/phrases.ts";
import { type KvHeader, KvStatus } from "../../gen/kv.ts";
import { BY_COMMON_NAME, type Naming } from "../../platform/certs/identity.ts";
import { transferMs } from "../../platform/liveness/timeouts.ts";
import type { Clock } from "../../platform/ports.ts";
import { sleep } from "../../platform/sleep.ts";
import { baseCost } from "../../protocol/call-costs.ts";
import type { KvProcedure } from "../../protocol/procedure-row.ts";
import { type KvName, PROCEDURES } from "../../protocol/procedures.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { Gauges, ResourceUse } from "../../protocol/resources.ts";
import { withCause } from "../../protocol/write-waits.ts";
import { userOrHost } from "../monitor/client-name.ts";
import type { ClientTable } from "../monitor/client-table.ts";
import type { Meters } from "../monitor/meters.ts";
import {
  DELAYED_REFUSALS_SHARE,
  LARGE_REQUESTS_SHARE,
  RUNNING_UPLOADS_SHARE,
  WINDOW_BYTES,
} from "../policy.ts";
import { ClientBudget } from "./client-budget.ts";
import { isRenewal } from "./client-turns.ts";
import { MemoryPool } from "./memory-pool.ts";
import { Reservation } from "./reservation.ts";
import { ThrottleLog } from "./throttle-log.ts";
import { TurnBudget } from "./turn-budget.ts";
import { UploadQueue } from "./upload-queue.ts";
import { WorkWindow } from "./work-window.ts";

/** The size of a memory pool: an eighth of V8's heap limit, but at least enough for the largest call. */
const POOL_BYTES = Math.max(32 << 20, heapLimitBytes() / 8);

const OUT_OF_MEMORY =
  "this connection's requests hold too much of the server's memory; send fewer at a time, or retry later";
const QUEUED_TOO_LONG = "the server is overloaded, and has not started this request; retry later";

type Handler = (args: unknown, context: CallContext) => unknown;

export interface FairnessOptions {
  readonly clock: Clock;
  readonly meters: Pick<Meters, "throttled" | "writeWaits">;
  readonly clients: Pick<ClientTable, "add" | "remove">;
  /** How long a call may wait for the `WorkWindow`. */
  readonly queueTimeoutMs: number;
  /** Returns the header for a KV_BUSY response. */
  readonly header: () => KvHeader;
  /** Whether the engine holds a read's whole result before the reply is written. */
  readonly isEager: () => boolean;
  readonly onHeavyClient: (client: string, reason: ThrottleReason) => void;
  /** The size of each of the two memory pools. Default: an eighth of V8's heap limit. */
  readonly poolBytes?: number;
  /** Returns the memory for partly received calls. Default: the toolkit's limit. */
  readonly unfinishedLimitBytes?: () => number;
  /** Default: by common name. */
  readonly naming?: Naming;
}

export class Fairness {
  readonly turns: TurnBudget;
  readonly naming: Naming;
  readonly window: WorkWindow;
  readonly uploads: UploadQueue;
  readonly activePool: MemoryPool;
  readonly pollingPool: MemoryPool;
  /** The memory of the long polls whose refusal is delayed. */
  readonly refusedPool: MemoryPool;
  private readonly stopping = new AbortController();
  private readonly options: FairnessOptions;
  private readonly log: ThrottleLog;
  private readonly open = new Set<ClientBudget>();
  /** The closed connections whose calls still hold memory. */
  private readonly draining = new Set<ClientBudget>();
  private queueRefusals = 0;

  constructor(options: FairnessOptions) {
    const { clock, poolBytes = POOL_BYTES, onHeavyClient } = options;
    this.options = options;
    this.naming = options.naming ?? BY_COMMON_NAME;
    this.turns = new TurnBudget(clock);
    this.window = new WorkWindow(clock);
    this.activePool = new MemoryPool(poolBytes);
    this.pollingPool = new MemoryPool(poolBytes);
    this.refusedPool = new MemoryPool(DELAYED_REFUSALS_SHARE * poolBytes);
    const { unfinishedLimitBytes = () => SERVER_UNFINISHED_LIMIT_BYTES } = options;
    this.uploads = new UploadQueue(
      clock,
      {
        receivingBytes: () => RUNNING_UPLOADS_SHARE * unfinishedLimitBytes(),
        workingBytes: () => LARGE_REQUESTS_SHARE * this.activePool.limitBytes,
      },
      options.meters.writeWaits.ofUploads,
    );
    this.log = new ThrottleLog(clock, onHeavyClient);
  }

  readonly budgetFor: BudgetFactory = (connection, resume, unread) => {
    this.turns.noteConnection();
    const client = new ClientBudget(this, connection, resume, unread);
    this.open.add(client);
    this.options.clients.add(connection, client.activity);
    return client;
  };

  forget(client: ClientBudget): void {
    this.open.delete(client);
    if (client.hasCallsInFlight) this.draining.add(client);
    else this.draining.delete(client);
    this.options.clients.remove(client.connection);
  }

  /** The number of open connections, without those of other servers. */
  get connections(): ResourceUse {
    const clients = [...this.open].filter(({ connection }) => !connection.isKept);
    return { used: clients.length, holders: () => this.holders(() => 1, clients) };
  }

  /** Counts the open connections that have made calls without TLS, and those that have uploaded with TLS. */
  countConnections(): { readonly plain: number; readonly tlsUploaders: number } {
    let plain = 0;
    let tlsUploaders = 0;
    for (const { connection, activity, hasUploaded } of this.open) {
      if (connection.tls === undefined) plain += Number(activity.calls > 0);
      else tlsUploaders += Number(hasUploaded);
    }
    return { plain, tlsUploaders };
  }

  get gauges(): Gauges {
    return {
      request_memory: () => ({
        ...this.activePool.use,
        holders: () => this.holders(({ active }) => active.bytes),
      }),
      poll_memory: () => ({
        ...this.pollingPool.use,
        holders: () => this.holders(({ polling }) => polling.bytes),
      }),
      engine_requests: () => ({
        used: this.window.usedBytes,
        limit: WINDOW_BYTES,
        refusals: this.queueRefusals,
        holders: () => this.holders(({ engineBytes, engineResultBytes }) => engineBytes - engineResultBytes),
      }),
    };
  }

  private holders(
    heldBy: (client: ClientBudget) => number,
    clients: readonly ClientBudget[] = [...this.open, ...this.draining],
  ): [string, number][] {
    return clients.map((client) => [userOrHost(client.connection, this.naming), heldBy(client)]);
  }

  /** Sends all delayed refusals now, and later ones at once, so that they do not delay a shutdown. */
  stop(): void {
    this.stopping.abort();
  }

  /** Counts that a client was delayed or refused, and names it in the log if that goes on. */
  report(client: string, reason: ThrottleReason): void {
    this.options.meters.throttled[reason] += 1;
    this.log.note(client, reason);
  }

  /** Wraps a procedure's handler so that each call reserves its cost first. The server must use `budgetFor`. */
  admitting(name: KvName, handler: Handler): Handler {
    const procedure = PROCEDURES[name] as KvProcedure<unknown, unknown>;
    const { cost, waitMs, waiters, priority, isRefusable = true } = procedure;
    const isWrite = procedure.route === "log";
    return (args, context) => {
      const client = context.budget as ClientBudget;
      const message = context.message!;
      client.activity.calls += 1;
      client.activity.bytes += message.length;
      if (priority !== "ping") client.turns.carriesUrgentCalls = priority === "renewal";
      const isEager = this.options.isEager();
      const bytes = baseCost(message.length) + cost(args, isEager);
      const isPoll = waitMs !== undefined && waitMs(args) > 0;
      const account = isPoll ? client.polling : client.active;
      const pool = isPoll ? this.pollingPool : this.activePool;
      // The `UploadQueue` has admitted a large call before it was read. Refusing it now would only repeat the upload.
      const isUpload = !isPoll && message.length > UPLOAD_BYTES;
      if (isRefusable && !isUpload && !pool.admits(account.bytes, bytes))
        // A wait for a lock is refused at once, because it also renews a lease.
        return isPoll && !isWrite
          ? this.refusePoll(context, waitMs(args))
          : this.refuse(client, OUT_OF_MEMORY);
      const holdsData =
        procedure.holdsData?.(args) ?? (isEager && procedure.route === "read" && procedure.readsData!(args));
      const endWait = isPoll && waiters ? client.activity.beginWait(waiters(args)) : undefined;
      const onEnd = isUpload ? this.uploads.work(bytes) : endWait;
      const claim = { pool, account, bytes, holdsData, sharesResultRoom: holdsData && !isEager, onEnd };
      const call = new Reservation(this.window, client, claim);
      context.reservation = call;
      // A read-only long poll causes no work while it waits, so it does not count towards the engine's work limit.
      if (isPoll && !isWrite) return handler(args, context);
      if (priority === "ping") return handler(args, context);
      if (this.window.admits(client, call)) {
        call.start();
        return handler(args, context);
      }
      if (isRenewal(message) && call.tryToOvertake()) return handler(args, context);
      // Clients allow for the time of an upload, so a large call may spend that time here.
      return this.waitForWindow(client, call, isUpload ? transferMs(message.length) : 0).then(
        (hasStarted) => {
          if (hasStarted || !isRefusable) return client.turns.run(() => handler(args, context));
          this.queueRefusals += 1;
          return this.refuse(client, withCause(QUEUED_TOO_LONG, this.options.meters.writeWaits.engineCause));
        },
      );
    };
  }

  /** Waits until the engine has capacity for the call. Resolves with false on a timeout. */
  private waitForWindow(client: ClientBudget, call: Reservation, patienceMs: number): Promise<boolean> {
    const { clock, queueTimeoutMs } = this.options;
    client.report("queue");
    return new Promise((resolve) => {
      this.window.enqueue(client, {
        demand: call,
        deadlineMs: clock.nowMs() + queueTimeoutMs,
        patienceMs,
        start() {
          call.start();
          resolve(true);
        },
        expire: () => resolve(false),
      });
    });
  }

  /** Refuses a long poll at its connection's `RefusalPace`, but no later than the poll would have ended. */
  private refusePoll(context: CallContext, waitMs: number): unknown {
    const { clock } = this.options;
    const client = context.budget as ClientBudget;
    const { refused: account, refusalPace } = client;
    const pool = this.refusedPool;
    const bytes = baseCost(context.message!.length);
    const busy = this.refuse(client, OUT_OF_MEMORY);
    const delayMs = pool.admits(account.bytes, bytes) ? refusalPace.nextDelayMs(clock.nowMs(), waitMs) : 0;
    if (delayMs === 0) return busy;
    context.reservation = new Reservation(this.window, client, {
      pool,
      account,
      bytes,
      holdsData: false,
      sharesResultRoom: false,
      onEnd: undefined,
    });
    return sleep(clock, delayMs, this.stopping.signal).then(() => busy);
  }

  private refuse(client: ClientBudget, message: string): unknown {
    client.report("refused");
    return { header: this.options.header(), result: refusal(KvStatus.KV_BUSY, message) };
  }
}
