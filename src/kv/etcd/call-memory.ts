import { type MemoryAccount, type MemoryShare, UNLIMITED_SHARE } from "../platform/memory-account.ts";
import type { Gauges } from "../protocol/resources.ts";
import type { EtcdClient } from "./client.ts";
import { IN_FLIGHT_MAX, LARGE_ARGUMENTS_BYTES, UNREAD_MAX_BYTES } from "./policy.ts";
import { ResultBudget } from "./result-budget.ts";
import { UnreadResults } from "./unread-results.ts";

/** The memory of a call's promises, timers and HTTP/2 stream. */
const CALL_BYTES = 4 << 10;
/** The engine copies arguments twice: into a protobuf message, and into the socket's buffer. */
const ARGUMENT_COPIES = 2;
/** The part of the share that unread results may take. */
const UNREAD_SHARE = 1 / 4;

/** Divides the share `etcdCalls` between the arguments of calls, their results, and the results that wait for a client. */
export class CallMemory {
  readonly results: ResultBudget;
  readonly unread: UnreadResults;
  private readonly share: MemoryShare;
  private calls = 0;
  private argumentBytes = 0;
  private argumentLimitBytes = IN_FLIGHT_MAX.bytes;
  /** The number of calls that were refused at each limit. */
  private readonly refusals = { calls: 0, bytes: 0 };

  constructor(etcd: EtcdClient, account: MemoryAccount | undefined) {
    this.results = new ResultBudget(etcd);
    this.unread = new UnreadResults(etcd.clock);
    const usedBytes = (): number => this.requestBytes + this.results.memoryBytes + this.unread.memoryBytes;
    this.share = account?.open("etcdCalls", usedBytes) ?? UNLIMITED_SHARE;
    account?.onCheck(() => this.divide());
    this.divide();
  }

  get gauges(): Gauges {
    const { results, unread, refusals } = this;
    return {
      etcd_requests: () => ({
        used: this.runningCalls,
        limit: IN_FLIGHT_MAX.calls,
        refusals: refusals.calls,
      }),
      etcd_request_memory: () => ({
        used: this.argumentBytes,
        limit: this.argumentLimitBytes,
        refusals: refusals.bytes,
      }),
      etcd_results: () => ({
        used: results.memoryBytes,
        limit: results.memoryLimitBytes,
        refusals: results.refusals,
      }),
      etcd_unread_results: () => ({
        used: unread.memoryBytes,
        limit: unread.limitBytes,
        refusals: unread.refusals,
      }),
    };
  }

  /** Counts a call that starts. Returns false, and counts a refusal, if there is no room for it. */
  tryToEnter(argumentBytes: number): boolean {
    const limitBytes = argumentBytes < LARGE_ARGUMENTS_BYTES ? IN_FLIGHT_MAX.bytes : this.argumentLimitBytes;
    if (this.runningCalls >= IN_FLIGHT_MAX.calls) this.refusals.calls += 1;
    else if (this.argumentBytes > limitBytes) this.refusals.bytes += 1;
    else {
      this.calls += 1;
      this.argumentBytes += argumentBytes;
      return true;
    }
    return false;
  }

  leave(argumentBytes: number): void {
    this.calls -= 1;
    this.argumentBytes -= argumentBytes;
  }

  /** Calls that wait for room do not count, because they would otherwise crowd out renewals and deletes. */
  private get runningCalls(): number {
    return this.calls - this.results.waitingCalls;
  }

  private get requestBytes(): number {
    return this.calls * CALL_BYTES + ARGUMENT_COPIES * this.argumentBytes;
  }

  /** Arguments may take half of the share. Results get what arguments and unread results leave. */
  private divide(): void {
    const { limitBytes } = this.share;
    const unreadBytes = Math.min(UNREAD_MAX_BYTES, Math.floor(UNREAD_SHARE * limitBytes));
    this.argumentLimitBytes = Math.min(IN_FLIGHT_MAX.bytes, Math.floor(limitBytes / 2 / ARGUMENT_COPIES));
    this.unread.fitInto(unreadBytes);
    this.results.fitInto(limitBytes - unreadBytes - Math.min(this.requestBytes, limitBytes / 2));
  }
}
