import type { ConnectionBudget, Upload } from "../../../oncrpc/connection-budget.ts";
import type { RpcConnection } from "../../../oncrpc/server/rpc-connection.ts";
import type { UnreadReplies } from "../../../oncrpc/server/unread-replies.ts";
import type { ThrottleReason } from "../../events/phrases.ts";
import { KV_VALUE_MAX } from "../../gen/kv.ts";
import type { Naming } from "../../platform/certs/identity.ts";
import { ClientActivity } from "../monitor/client-activity.ts";
import { clientName } from "../monitor/client-name.ts";
import { FIRST_RESULT_BYTES, WINDOW_BYTES } from "../policy.ts";
import { ClientTurns } from "./client-turns.ts";
import { LargeReplies } from "./large-replies.ts";
import { RefusalPace } from "./refusal-pace.ts";
import type { TurnBudget } from "./turn-budget.ts";
import type { UploadQueue } from "./upload-queue.ts";
import type { WindowUser } from "./work-window.ts";

/**
 * The factor by which a connection's estimated result size shrinks after each smaller result. A larger result raises it
 * at once.
 */
const RESULT_DECAY = 7 / 8;

export interface HeldMemory {
  bytes: number;
}

export interface SharedBudgets {
  readonly turns: TurnBudget;
  readonly uploads: UploadQueue;
  readonly naming: Naming;
  report(client: string, reason: ThrottleReason): void;
  /** Called when a connection has closed, and again after each call that outlasts it. */
  forget(client: ClientBudget): void;
}

/** The memory that one connection uses. `turns` has its CPU time. */
export class ClientBudget implements ConnectionBudget, WindowUser {
  readonly activity: ClientActivity = new ClientActivity();
  readonly turns: ClientTurns;
  /** The limits on memory are lowered for clients, and that must not stop other servers. */
  readonly exemptsKept = true;
  engineBytes = 0;
  /** The part of `engineBytes` that stands for expected results, which the engine's total does not include. */
  engineResultBytes = 0;
  /** Whether the connection has begun to send a large request. */
  hasUploaded = false;
  isClosed = false;
  /** The number of lease renewals in flight that skipped the `WorkWindow`'s queue. */
  overtakingCalls = 0;
  /** The cost of the calls in flight, apart from long polls. */
  readonly active: HeldMemory = { bytes: 0 };
  /** The cost of the long polls in flight. */
  readonly polling: HeldMemory = { bytes: 0 };
  /** The cost of the long polls whose refusal is delayed. */
  readonly refused: HeldMemory = { bytes: 0 };
  readonly refusalPace: RefusalPace = new RefusalPace();
  /** The size assumed for the next result that holds stored data. */
  expectedResultBytes: number = FIRST_RESULT_BYTES;
  private readonly shared: SharedBudgets;
  readonly connection: RpcConnection;
  private readonly resume: () => void;
  private readonly unread: UnreadReplies;
  private largeReplies: LargeReplies | undefined;
  private isOutOfMemory = false;
  private hasHadResult = false;

  constructor(shared: SharedBudgets, connection: RpcConnection, resume: () => void, unread: UnreadReplies) {
    this.shared = shared;
    this.unread = unread;
    this.connection = connection;
    this.resume = resume;
    const share = shared.turns.newShare(() => this.report("cpu"), resume);
    this.turns = new ClientTurns(shared.turns, share, connection);
  }

  get hasCallsInFlight(): boolean {
    return this.active.bytes + this.polling.bytes > 0;
  }

  /** The size to reserve for the next result: the largest value, until the connection has had a result. */
  get cautiousResultBytes(): number {
    return this.hasHadResult ? this.expectedResultBytes : KV_VALUE_MAX;
  }

  /** Responses are built late, so they wait here instead of before their calls. */
  reserveReply(bytes: number): Promise<() => void> | undefined {
    const { unread } = this;
    if (this.connection.isKept || !(unread.isAtLimit || unread.waiting.isStartScheduled)) return undefined;
    this.largeReplies ??= new LargeReplies(unread);
    return this.largeReplies.reserve(bytes);
  }

  /** The `UploadQueue` takes the room from stalled uploads without closing them. */
  isWanted(kind: "calls" | "replies"): boolean {
    return kind === "replies" && this.unread.isAtLimit && !this.unread.waiting.isEmpty;
  }

  /**
   * Whether the connection has memory left for another call. Long polls do not count here, because the calls behind
   * them would wait for up to a minute.
   */
  hasMemoryForCall(): boolean {
    const isOutOfMemory = this.active.bytes >= WINDOW_BYTES;
    if (isOutOfMemory && !this.isOutOfMemory) this.report("memory");
    this.isOutOfMemory = isOutOfMemory;
    return !isOutOfMemory;
  }

  beginUpload(bytes: number): Upload | undefined {
    // A call that could not start would take the room of other connections' uploads.
    if (!this.hasMemoryForCall()) return undefined;
    this.hasUploaded = true;
    // Room becomes free in the middle of other connections' work, so resume this connection afterwards.
    return this.shared.uploads.begin(bytes, () => queueMicrotask(this.resume));
  }

  noteResult(bytes: number): void {
    this.hasHadResult = true;
    this.expectedResultBytes = Math.max(bytes, Math.floor(this.expectedResultBytes * RESULT_DECAY));
  }

  report(reason: ThrottleReason): void {
    this.shared.report(clientName(this.connection, this.shared.naming), reason);
  }

  closed(): void {
    this.isClosed = true;
    this.largeReplies?.close();
    this.shared.forget(this);
  }
}
