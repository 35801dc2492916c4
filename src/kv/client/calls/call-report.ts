import { logFor } from "../../../base/debug-log.ts";
import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import { KvStatus } from "../../gen/kv.ts";
import type { Clock } from "../../platform/ports.ts";
import { KvError } from "../errors.ts";
import { CALL_ENDS, CALL_STARTS, type KvCallEnd, type KvCallStart } from "./call-hook.ts";

type Outcome = KvCallEnd["outcome"];

const log = logFor("client:calls");

/** The operation of a wait outside the call queue. */
export const WAIT = "wait";

const withoutPrefix = (name: string): string => name.replace(/^KV_/, "");

const OUTCOMES = new Map<KvStatus, Outcome>(
  Object.entries(KvStatus).map(([name, status]) => [status, withoutPrefix(name) as Outcome]),
);

/** Whether a call needs a `CallReport`. */
export function areCallsObserved(): boolean {
  return CALL_STARTS.hasSubscribers || CALL_ENDS.hasSubscribers || log.enabled;
}

/** Runs a wait behind the client's other work, and reports it as a call of its own (rule 20.4). */
export function reportWait<Result>(
  clock: Pick<Clock, "nowMs">,
  wait: () => Promise<Result>,
  background: boolean = false,
): Promise<Result> {
  return areCallsObserved() ? new CallReport(clock, WAIT, background).follow(wait()) : wait();
}

/**
 * Runs the wait of an entry in a lock's queue, which returns undefined if the entry has expired, and reports it as one
 * call (rule 20.4).
 * @param gaveUp  see `CallReport.followUntil`
 */
export function reportLockWait<Result>(
  clock: Pick<Clock, "nowMs">,
  wait: () => Promise<Result | undefined>,
  gaveUp: AbortSignal,
): Promise<Result | undefined> {
  if (!areCallsObserved()) return wait();
  return new CallReport(clock, WAIT, false).followUntil(gaveUp, wait(), (held) =>
    held === undefined ? KvStatus.KV_GONE : KvStatus.KV_OK,
  );
}

/** Reports that an operation has no time left for its next call (rule 20.4). */
export function reportTimeout(clock: Pick<Clock, "nowMs">): void {
  if (areCallsObserved()) new CallReport(clock, WAIT, false).end("UNAVAILABLE");
}

/** Collects the facts of one call, for the call hook and the debug output. */
export class CallReport {
  queuedMs = 0;
  /** The status of the final response. */
  status: KvStatus = KvStatus.KV_OK;
  private readonly clock: Pick<Clock, "nowMs">;
  private readonly call: KvCallStart;
  private readonly startMs: number;
  private server: string | undefined;
  private attempts = 0;

  /** Publishes the start of a call. */
  constructor(clock: Pick<Clock, "nowMs">, procedureName: string, background: boolean) {
    this.clock = clock;
    this.call = { operation: withoutPrefix(procedureName).toLowerCase(), background };
    CALL_STARTS.publish(this.call);
    this.startMs = clock.nowMs();
  }

  noteAttempt(server: string): void {
    this.server = server;
    this.attempts += 1;
  }

  /** Publishes the end of the call, and then settles like it. */
  async follow<Result>(running: Promise<Result>, statusOf?: (result: Result) => KvStatus): Promise<Result> {
    try {
      const result = await running;
      this.end(OUTCOMES.get(statusOf?.(result) ?? this.status)!);
      return result;
    } catch (error) {
      // Any other error means that the arguments could not be encoded.
      this.end(error instanceof KvError ? error.code : "INVALID");
      throw error;
    }
  }

  /** Like `follow`, but publishes the end as soon as `gaveUp` is aborted with the caller's error, even if the call goes on. */
  async followUntil<Result>(
    gaveUp: AbortSignal,
    running: Promise<Result>,
    statusOf?: (result: Result) => KvStatus,
  ): Promise<Result> {
    const awaited = new Promise<Result>((resolve, reject) => {
      if (gaveUp.aborted) reject(gaveUp.reason);
      const stopListening = onAbort(gaveUp, () => reject(gaveUp.reason));
      void running.then(resolve, reject).then(stopListening);
    });
    await this.follow(awaited, statusOf).catch(() => {});
    return running;
  }

  /** Publishes the end of the call. */
  end(outcome: Outcome): void {
    const { call, server, attempts } = this;
    const durationMs = this.clock.nowMs() - this.startMs;
    const queuedMs = call.operation === WAIT ? durationMs : this.queuedMs;
    const facts = { server, attempts, queuedMs, durationMs, outcome };
    if (log.enabled) log("%s", lineOf({ ...call, ...facts }));
    // Both channels get the same object. Unlike an assignment, this cannot throw if a subscriber has frozen it.
    for (const [name, value] of Object.entries(facts)) Reflect.set(call, name, value);
    CALL_ENDS.publish(call);
  }
}

function lineOf(call: KvCallEnd): string {
  const times = `queued=${call.queuedMs.toFixed(1)}ms total=${call.durationMs.toFixed(1)}ms`;
  const line = `${call.operation} ${call.outcome} server=${call.server ?? "-"} attempts=${call.attempts} ${times}`;
  return call.background ? `${line} background` : line;
}
