import type { RangeRequest } from "../gen/etcd.ts";
import type { EtcdClient, RequestKind } from "./client.ts";
import { hasCode, responseTooLarge } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { CAUTIOUS_PAIRS, RESERVATION_MAX_BYTES } from "./policy.ts";
import { readingOf } from "./range-requests.ts";
import { NoRoom, type ReadAnswer, ReadBatches } from "./read-batches.ts";
import type { ResultClaim } from "./result-budget.ts";
import { bytesIn, type Demand, demandOf, LARGEST_BYTES } from "./result-sizes.ts";
import type { StoredRights } from "./stored-rights.ts";

/**
 * Sends reads to etcd, and checks in each request whether the permissions have changed. Concurrent linearizable reads
 * of single keys are batched. The reads of a call with a claim wait for room (`result-budget.ts`).
 */
export class GatheredReads {
  private readonly etcd: EtcdClient;
  private readonly rights: StoredRights;
  private readonly requestKind: RequestKind;
  private readonly claimed: ReadBatches;
  /** The reads without a claim have batches of their own, so that they do not wait for large values. */
  private readonly unclaimed: ReadBatches;

  constructor(etcd: EtcdClient, rights: StoredRights, requestKind: RequestKind = "repeatable") {
    this.requestKind = requestKind;
    this.etcd = etcd;
    this.rights = rights;
    this.claimed = new ReadBatches(etcd, (call, ranges, claims) => this.ask(call, ranges, false, claims));
    this.unclaimed = new ReadBatches(etcd, (call, ranges) => this.ask(call, ranges, false, []));
  }

  /** Reads the ranges, in a batch with other calls if possible. Rejects with `Refused`. */
  read(call: EtcdCall, ranges: readonly RangeRequest[], serializable: boolean): Promise<ReadAnswer> {
    const demand = call.claim && demandOf(ranges);
    if (demand !== undefined) return this.readWithin(call.claim!, demand, call, ranges, serializable);
    return canShare(ranges, serializable)
      ? this.unclaimed.read(call, ranges)
      : this.ask(call, ranges, serializable, []);
  }

  private async readWithin(
    claim: ResultClaim,
    demand: Demand,
    call: EtcdCall,
    ranges: readonly RangeRequest[],
    serializable: boolean,
  ): Promise<ReadAnswer> {
    const { budget } = claim;
    let isBatched = canShare(ranges, serializable);
    for (let wanted = demand; ; isBatched = false) {
      const waiting = claim.reserve(wanted);
      if (waiting !== undefined) await waiting;
      try {
        const answer = await (isBatched
          ? this.claimed.read(call, ranges)
          : this.ask(call, ranges, serializable, [claim]));
        budget.settle(claim, demand, bytesIn(answer.responses), answer.sharers);
        return answer;
      } catch (error) {
        if (!(error instanceof NoRoom)) throw error;
        // The size of a batch is only an upper bound for each of its calls.
        const bytes = isBatched
          ? Math.min(error.bytes, demand.pairs * LARGEST_BYTES[demand.kind])
          : error.bytes;
        budget.cancel(claim, demand, bytes);
        if (!isBatched && !isWorthReading(claim, demand, bytes)) throw responseTooLarge();
        wanted = { ...demand, bytes };
      }
    }
  }

  /** Sends one request. With claims, it is cancelled as soon as its response announces a size for which they have no room. */
  private async ask(
    call: EtcdCall,
    ranges: readonly RangeRequest[],
    serializable: boolean,
    claims: readonly ResultClaim[],
  ): Promise<ReadAnswer> {
    const { etcd, rights } = this;
    const { epoch } = rights;
    const reading = readingOf([...ranges, ...rights.questions], serializable);
    const room = claims.length === 0 ? undefined : new ResponseRoom(claims);
    let answer: Awaited<ReturnType<typeof reading>>;
    try {
      answer = await etcd.exchange(
        call,
        serializable ? "local" : this.requestKind,
        (connection, envelope, timeoutMs) =>
          reading(
            connection,
            room === undefined ? envelope : { ...envelope, accepts: room.forAttempt() },
            timeoutMs,
          ),
      );
    } catch (error) {
      throw hasCode(error, "RESPONSE_TOO_LARGE") ? (room?.shortage ?? error) : error;
    } finally {
      room?.close();
    }
    if (epoch !== rights.epoch) return this.ask(call, ranges, serializable, claims);
    const { header, responses } = answer;
    const revision = Number(header!.revision);
    rights.answered(responses.splice(ranges.length), revision, epoch);
    return { responses, revision };
  }
}

function canShare(ranges: readonly RangeRequest[], serializable: boolean): boolean {
  return (
    !serializable && ranges.every(({ rangeEnd, revision = 0 }) => rangeEnd === undefined && revision === 0)
  );
}

/** Whether to wait for room for a result. `EtcdReader.fill` rather repeats a long page of large values with fewer pairs. */
function isWorthReading(claim: ResultClaim, { kind, pairs }: Demand, bytes: number): boolean {
  const isLongPage = kind === "page" && pairs > 4 * CAUTIOUS_PAIRS && bytes > RESERVATION_MAX_BYTES;
  return !isLongPage && claim.budget.canHold(claim, bytes);
}

/** The room for the response to one request: the reservations of its calls, and what it borrows. */
class ResponseRoom {
  /** Set when a response has been rejected. */
  shortage: NoRoom | undefined;
  private readonly claims: readonly ResultClaim[];
  private readonly reservedBytes: number;
  private borrowedBytes = 0;
  private isClosed = false;

  constructor(claims: readonly ResultClaim[]) {
    this.claims = claims;
    this.reservedBytes = claims.reduce((sum, { reservedBytes }) => sum + reservedBytes, 0);
  }

  /** Returns the `Envelope.accepts` for one attempt, which has several responses on old versions of etcd. */
  forAttempt(): (bytes: number) => boolean {
    let totalBytes = 0;
    return (bytes) => {
      totalBytes += bytes;
      if (!this.isClosed && this.tryToHold(totalBytes)) return true;
      this.shortage = new NoRoom(totalBytes);
      return false;
    };
  }

  close(): void {
    this.isClosed = true;
    this.claims[0]!.budget.repay(this.borrowedBytes);
  }

  private tryToHold(bytes: number): boolean {
    const { claims } = this;
    const { budget } = claims[0]!;
    if (!claims.every((claim) => budget.canHold(claim, bytes))) return false;
    const missingBytes = bytes - this.reservedBytes - this.borrowedBytes;
    if (missingBytes <= 0) return true;
    if (!budget.tryToBorrow(claims, missingBytes)) return false;
    this.borrowedBytes += missingBytes;
    return true;
  }
}
