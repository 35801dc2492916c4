import { KvError } from "../../../kv/client/errors.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import type { KvLease } from "../../../kv/client/leases.ts";
import { CommandEnd, CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { runJob } from "../job/job-runner.ts";

/**
 * Keeps a key for as long as a command runs, and exits with the command's exit code. A key whose lease has ended
 * meanwhile is put again; where that is refused, the command is ended.
 */
export async function runRegistered(
  context: CommandContext,
  kv: KvClient,
  ttlMs: number,
  put: (lease: KvLease) => Promise<unknown>,
  toRun: readonly string[],
): Promise<void> {
  let lease: KvLease | undefined;
  const register = async (): Promise<void> => {
    lease = await kv.leases.grant(ttlMs, { keepAlive: false });
    await put(lease);
  };
  const ended = new AbortController();
  const lost = new AbortController();
  const keep = async (): Promise<void> => {
    for (;;) {
      await kv.leases.renewUntilGone(lease!.id, { signal: ended.signal });
      if (ended.signal.aborted) return;
      await context.note("the key has expired; writing it again");
      const expired = lease;
      await register().catch((error: unknown) => {
        // The next renewal waits for the servers, and finds it gone again.
        if (!(error instanceof KvError) || !["UNAVAILABLE", "UNCERTAIN"].includes(error.code)) throw error;
        lease = expired;
      });
    }
  };
  try {
    await register();
    keep().catch((error: unknown) => lost.abort(error));
    const { code } = await runJob(context, toRun, { stop: lost.signal });
    if (lost.signal.aborted)
      throw new CommandFailure(
        ExitCode.LOCK_LOST,
        `${(lost.signal.reason as Error).message}; ${toRun[0]} was terminated`,
      );
    if (code !== 0) throw new CommandEnd(code);
  } finally {
    ended.abort();
    await lease?.end();
  }
}
