import type { CallReservation } from "../../../oncrpc/connection-budget.ts";
import { OVERTAKING_CALLS_MAX } from "../policy.ts";
import type { ClientBudget, HeldMemory } from "./client-budget.ts";
import type { MemoryPool } from "./memory-pool.ts";
import type { WorkWindow } from "./work-window.ts";

export interface Claim {
  readonly pool: MemoryPool;
  /** The connection's memory usage in `pool`. */
  readonly account: HeldMemory;
  readonly bytes: number;
  /** Whether the engine loads stored values for this call before its reply is written. */
  readonly holdsData: boolean;
  /** Whether the front bounds that result across connections. A gateway bounds its results itself. */
  readonly sharesResultRoom: boolean;
  /** Ends a long poll's count in its connection's `ClientActivity`, or a large call's count in the `UploadQueue`. */
  readonly onEnd: (() => void) | undefined;
}

/** One call's resources: memory until its reply is written, and room in the `WorkWindow` while the engine runs it. */
export class Reservation implements CallReservation {
  private readonly window: WorkWindow;
  private readonly client: ClientBudget;
  private readonly claim: Claim;
  private isInWindow = false;
  private hasOvertaken = false;
  private expectedResultBytes = 0;
  private sharedResultBytes = 0;
  private releaseListener: (() => void) | undefined;

  constructor(window: WorkWindow, client: ClientBudget, claim: Claim) {
    this.window = window;
    this.client = client;
    this.claim = claim;
    claim.account.bytes += claim.bytes;
    claim.pool.usedBytes += claim.bytes;
  }

  get bytes(): number {
    return this.claim.bytes;
  }

  /** The room for results that the call needs to start now. */
  get resultBytes(): number {
    return this.claim.sharesResultRoom ? this.client.cautiousResultBytes : 0;
  }

  get holdsResult(): boolean {
    return this.sharedResultBytes > 0;
  }

  start(): void {
    const { client } = this;
    this.isInWindow = true;
    this.window.enter(client, this.bytes);
    if (!this.claim.holdsData) return;
    // A client that stops reading cannot keep this room, because the reply is written as soon as there is a result.
    this.sharedResultBytes = this.resultBytes;
    this.window.resultBytes += this.sharedResultBytes;
    this.expectedResultBytes = client.expectedResultBytes;
    client.engineBytes += this.expectedResultBytes;
    client.engineResultBytes += this.expectedResultBytes;
  }

  /** Lets the call skip the queue of a full `WorkWindow`, unless too many calls of its connection have done so. */
  tryToOvertake(): boolean {
    if (this.client.overtakingCalls >= OVERTAKING_CALLS_MAX) return false;
    this.client.overtakingCalls += 1;
    this.hasOvertaken = true;
    this.start();
    return true;
  }

  executed(): void {
    if (this.isInWindow) this.window.leave(this.client, this.bytes);
    this.isInWindow = false;
  }

  onRelease(listener: () => void): void {
    this.releaseListener = listener;
  }

  release(replyBytes?: number): void {
    const { client, claim } = this;
    this.executed();
    this.releaseListener?.();
    if (this.hasOvertaken) client.overtakingCalls -= 1;
    claim.account.bytes -= claim.bytes;
    claim.pool.usedBytes -= claim.bytes;
    claim.onEnd?.();
    if (client.isClosed) client.closed();
    client.activity.bytes += replyBytes ?? 0;
    if (this.expectedResultBytes === 0) return;
    client.engineBytes -= this.expectedResultBytes;
    client.engineResultBytes -= this.expectedResultBytes;
    this.window.resultBytes -= this.sharedResultBytes;
    if (replyBytes !== undefined) client.noteResult(replyBytes);
    this.window.scheduleStart();
  }
}
