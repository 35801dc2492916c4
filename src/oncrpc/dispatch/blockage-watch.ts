import { BLOCKED_WARNING_MS } from "../policy.ts";

/** Warns, once for each procedure, when a call of a `CallQueue` has kept the other calls waiting for a long time. */
export class BlockageWatch {
  private readonly reported = new Set<string>();
  private procedure: string | undefined;
  private beganMs = 0;
  private timer: NodeJS.Timeout | undefined;

  /** The name of the procedure whose call is running, if any. */
  get running(): string | undefined {
    return this.procedure;
  }

  callBegan(procedure: string): void {
    this.procedure = procedure;
    this.beganMs = performance.now();
  }

  /** Checks the synchronous part of the call. No timer could fire during that part, and no other call could be read. */
  handlerReturned(): void {
    if (performance.now() - this.beganMs >= BLOCKED_WARNING_MS) this.warn();
  }

  /** Starts to measure how long other calls wait for the running call. */
  othersWait(): void {
    if (this.procedure !== undefined)
      this.timer ??= setTimeout(() => this.warn(), BLOCKED_WARNING_MS).unref();
  }

  callEnded(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
    this.procedure = undefined;
  }

  private warn(): void {
    const { procedure } = this;
    if (procedure === undefined || this.reported.has(procedure)) return;
    this.reported.add(procedure);
    process.emitWarning(
      `a call of ${procedure} has blocked all other calls for at least ${BLOCKED_WARNING_MS / 1000} seconds; ` +
        "make its handler finish sooner, or let asynchronous handlers overlap with oneCallAtATime: false",
      { code: "SUNDIAL_BLOCKED" },
    );
  }
}
