import { hasCode, isHopeless } from "../../../kv/client/calls/try-failure.ts";
import { KvError } from "../../../kv/client/errors.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { FULL_STORE_PAUSE_MS } from "../../../kv/client/policy.ts";
import { LeasedKey } from "../../../kv/client/recipes/leased-key.ts";
import { Deadline } from "../../../kv/platform/deadline.ts";
import { processClock } from "../../../kv/platform/process-clock.ts";
import { sleep } from "../../../kv/platform/sleep.ts";
import { CommandEnd, CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { type CheckOptions, HealthCheck } from "../job/health-check.ts";
import { requireOneCluster } from "../job/job-cluster.ts";
import { runJob } from "../job/run-job.ts";

/** A key that exists while a command runs. */
export interface RegisteredKey {
  readonly key: Buffer;
  readonly ttlMs: number;
  put(kv: KvClient, lease: string): Promise<unknown>;
  /** Writes the key after its lease has ended. Rejects with a `KvConflictError` if it belongs to another client. */
  putAgain(kv: KvClient, lease: string): Promise<unknown>;
}

const CHECK_EVERY_MAX_MS = 60_000;
/** The longest time that the key's removal delays a stop signal. During an outage, the command still needs time to stop. */
const REMOVAL_WAIT_MS = 2_000;

/**
 * Keeps a leased key alive while a command runs. Unlike `KvRegistration`, it needs no read permission, and gives up a
 * key that another client deletes or writes.
 */
class Registration {
  private kv: KvClient;
  private readonly target: RegisteredKey;
  private leased: LeasedKey;
  /** The lease of the last successful put. */
  private held: string | undefined;
  private wasPut = false;
  private wasDeleted = false;
  private ending: Promise<void> | undefined;

  constructor(kv: KvClient, target: RegisteredKey) {
    this.kv = kv;
    this.target = target;
    this.leased = new LeasedKey(kv, target.ttlMs);
  }

  async register(signal?: AbortSignal): Promise<void> {
    const put = this.wasPut ? this.target.putAgain : this.target.put;
    await this.leased.put((lease) => put(this.kv, lease), { signal });
    this.held = this.leased.lease;
    this.wasPut = true;
  }

  /** Keeps the key, also in a cluster that is restored from a backup. */
  async keepThroughRestores(
    context: CommandContext,
    check: HealthCheck | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    for (;;) {
      try {
        return await (check === undefined
          ? this.keep(context, signal)
          : this.keepWhile(check, context, signal));
      } catch (error) {
        // A shell keeps its client, which is bound to the old cluster.
        if (!hasCode(error, "OTHER_CLUSTER") || signal.aborted || context.session !== undefined) throw error;
        this.startOver(context.connect());
        await context.note("the cluster was restored or replaced, so the key is written again");
      }
    }
  }

  /** The next put counts as the first, because the backup may hold the key of an earlier process, which is about to expire. */
  private startOver(kv: KvClient): void {
    const { lease } = this.leased;
    this.kv.close();
    this.kv = kv;
    this.leased = new LeasedKey(kv, this.target.ttlMs);
    // The backup may also hold this lease, which the next put revokes.
    this.leased.lease = lease;
    this.held = undefined;
    this.wasPut = false;
  }

  /** Puts the key if necessary, and keeps it until `signal` is aborted. Resolves earlier if it gives the key up. */
  private async keep(context: CommandContext, signal: AbortSignal): Promise<void> {
    const over = new AbortController();
    const either = AbortSignal.any([signal, over.signal]);
    const renewing = this.renew(context, either);
    const polling = this.detectDeletion(either).then(() => renewing);
    await Promise.race([renewing, polling]).finally(() => over.abort());
  }

  /** Keeps the key only while the check succeeds. */
  private async keepWhile(check: HealthCheck, context: CommandContext, signal: AbortSignal): Promise<void> {
    while (await check.untilSuccess(signal)) {
      if (this.wasPut) await context.note("the check has succeeded again");
      const healthy = new AbortController();
      const either = AbortSignal.any([signal, healthy.signal]);
      const keeping = this.keep(context, either).then(() => undefined);
      const failure = await Promise.race([check.untilFailure(either), keeping]).finally(() =>
        healthy.abort(),
      );
      await keeping;
      if (failure === undefined) return;
      await context.note(`${failure}; the key is removed until the check succeeds`);
      this.held = undefined;
      await this.kv.core.outages.outlastFullStore({ signal }, () => this.leased.revoke());
    }
  }

  private async renew({ note }: CommandContext, signal: AbortSignal): Promise<void> {
    for (let isFull = false; ;) {
      const wasHeld = this.held !== undefined;
      if (wasHeld && this.held === this.leased.lease) await this.leased.renewUntilGone(signal);
      if (signal.aborted) return;
      if (this.wasDeleted) return note("another client deleted the key, so it is not written again");
      try {
        await this.register(signal);
        isFull = false;
        if (wasHeld) await note("the key had expired, and was written again");
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof KvError)) throw error;
        if (error.code === "CONFLICT")
          return note("another client wrote the key, so it is not written again");
        if (error.code === "NO_SPACE") {
          const state = wasHeld ? "has expired, and will" : "will";
          if (!isFull) await note(`the key ${state} be written when there is space: ${error.message}`);
          isFull = true;
          await this.kv.core.outages.pause(FULL_STORE_PAUSE_MS, signal);
          continue;
        }
        // The put is retried after a temporary failure.
        if (!["UNAVAILABLE", "UNCERTAIN", "GONE"].includes(error.code) || isHopeless(error)) throw error;
      }
    }
  }

  /**
   * Polls for a deletion of the key by another client. A deletion can be distinguished from an expiry only while the
   * lease exists.
   */
  private async detectDeletion(signal: AbortSignal): Promise<void> {
    const { kv, target } = this;
    while (!this.wasDeleted) {
      await sleep(processClock, Math.min(target.ttlMs / 3, CHECK_EVERY_MAX_MS), signal);
      if (signal.aborted) return;
      const id = this.held;
      if (id === undefined) continue;
      try {
        if ((await kv.get(target.key)) === undefined)
          this.wasDeleted = (await kv.leases.renew(id)) !== undefined;
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        if (error.code === "DENIED") return;
      }
    }
  }

  /** Removes the key. If no server responds, it expires after its TTL. */
  end(): Promise<void> {
    this.ending ??= this.leased.end();
    return this.ending;
  }
}

/**
 * Keeps a key for as long as a command runs, and exits with the command's exit code. A key that has expired
 * is put again; if that is refused permanently, the command is ended. The key is removed before the command gets a
 * stop signal, so that nobody is sent to a server that is draining.
 */
export async function runRegistered(
  context: CommandContext,
  kv: KvClient,
  target: RegisteredKey,
  toRun: readonly string[],
  checkOptions: CheckOptions | undefined,
): Promise<void> {
  await requireOneCluster(context);
  const registration = new Registration(kv, target);
  const ended = new AbortController();
  const lost = new AbortController();
  const end = (): Promise<void> => {
    ended.abort();
    return registration.end();
  };
  try {
    if (checkOptions === undefined) await registration.register();
    const check = checkOptions && new HealthCheck(context, checkOptions);
    registration.keepThroughRestores(context, check, ended.signal).catch((error: unknown) => {
      if (!ended.signal.aborted) lost.abort(error);
    });
    const { code } = await runJob(context, toRun, {
      stop: lost.signal,
      passesSignals: true,
      beforeStop: () => new Deadline(processClock, REMOVAL_WAIT_MS).race(end()),
    });
    if (lost.signal.aborted)
      throw new CommandFailure(
        ExitCode.LOCK_LOST,
        `${(lost.signal.reason as Error).message}; ${toRun[0]} was terminated`,
      );
    if (code !== 0) throw new CommandEnd(code);
  } finally {
    await end();
  }
}
