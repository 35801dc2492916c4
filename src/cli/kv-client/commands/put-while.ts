import { isHopeless } from "../../../kv/client/calls/try-failure.ts";
import { KvError } from "../../../kv/client/errors.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { FULL_STORE_PAUSE_MS } from "../../../kv/client/policy.ts";
import { LeasedKey } from "../../../kv/client/recipes/leased-key.ts";
import { processClock } from "../../../kv/platform/process-clock.ts";
import { sleep } from "../../../kv/platform/sleep.ts";
import { CommandEnd, CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { requireOneCluster } from "../job/job-cluster.ts";
import { runJob } from "../job/job-runner.ts";

/** A key that exists while a command runs. */
export interface RegisteredKey {
  readonly key: Buffer;
  readonly ttlMs: number;
  put(lease: string): Promise<unknown>;
  /** Writes the key after its lease has ended. Rejects with a `KvConflictError` if it belongs to another client. */
  putAgain(lease: string): Promise<unknown>;
}

const CHECK_EVERY_MAX_MS = 60_000;

/**
 * Keeps a leased key alive while a command runs. Unlike `KvRegistration`, it needs no read permission, and gives up a
 * key that another client deletes or writes.
 */
class Registration {
  private readonly kv: KvClient;
  private readonly target: RegisteredKey;
  private readonly leased: LeasedKey;
  /** The lease of the last successful put. */
  private held: string | undefined;
  private wasDeleted = false;

  constructor(kv: KvClient, target: RegisteredKey) {
    this.kv = kv;
    this.target = target;
    this.leased = new LeasedKey(kv, target.ttlMs);
  }

  async register(put: RegisteredKey["put"]): Promise<void> {
    await this.leased.put(put);
    this.held = this.leased.lease;
  }

  async keep({ note }: CommandContext, signal: AbortSignal): Promise<void> {
    for (let isFull = false; ;) {
      if (this.held === this.leased.lease) await this.leased.renewUntilGone(signal);
      if (signal.aborted) return;
      if (this.wasDeleted) return note("another client deleted the key, so it is not written again");
      try {
        await this.register(this.target.putAgain);
        isFull = false;
        await note("the key had expired, and was written again");
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        if (error.code === "CONFLICT")
          return note("another client wrote the key, so it is not written again");
        if (error.code === "NO_SPACE") {
          if (!isFull)
            await note(`the key has expired, and will be written when there is space: ${error.message}`);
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
  async detectDeletion(signal: AbortSignal): Promise<void> {
    const { kv, target } = this;
    while (!this.wasDeleted) {
      await sleep(processClock, Math.min(target.ttlMs / 3, CHECK_EVERY_MAX_MS), signal);
      signal.throwIfAborted();
      const id = this.held!;
      try {
        if ((await kv.get(target.key)) === undefined)
          this.wasDeleted = (await kv.leases.renew(id)) !== undefined;
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        if (error.code === "DENIED") return;
      }
    }
  }

  async end(): Promise<void> {
    await this.leased.end();
  }
}

/**
 * Keeps a key for as long as a command runs, and exits with the command's exit code. A key that has expired
 * is put again; if that is refused permanently, the command is ended.
 */
export async function runRegistered(
  context: CommandContext,
  kv: KvClient,
  target: RegisteredKey,
  toRun: readonly string[],
): Promise<void> {
  requireOneCluster(context.options);
  const registration = new Registration(kv, target);
  const ended = new AbortController();
  const lost = new AbortController();
  try {
    await registration.register(target.put);
    Promise.all([registration.keep(context, ended.signal), registration.detectDeletion(ended.signal)]).catch(
      (error: unknown) => lost.abort(error),
    );
    const { code } = await runJob(context, toRun, { stop: lost.signal });
    if (lost.signal.aborted)
      throw new CommandFailure(
        ExitCode.LOCK_LOST,
        `${(lost.signal.reason as Error).message}; ${toRun[0]} was terminated`,
      );
    if (code !== 0) throw new CommandEnd(code);
  } finally {
    ended.abort();
    await registration.end();
  }
}
