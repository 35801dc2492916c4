import { KV_LEASE_MAX_MS, KV_LOCK_LIMIT_MAX } from "../../../kv/gen/kv.ts";
import { durationParser, integerParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { ttlOption } from "./shared-options.ts";

const MIN_HOLD_MAX_MS = 86_400_000;

export function addLock(program: Command, run: Runner): void {
  program
    .command("lock <name> [words...]")
    .usage("[options] <name> -- <command...>")
    .summary("Run a command while holding a lock.")
    .description(
      "Acquire a lock, run a command, and release the lock when the command and all its background processes have exited. They are killed if the lock is lost or kv_client is killed, or if kv_client stays suspended until the lock expires.\n\nSUNDIAL_TICKET holds the fencing token, a number that increases with each holder. An external resource must reject a token lower than the highest it has seen. To protect writes to this store, use a transaction that checks that the key in SUNDIAL_PLACE exists. SUNDIAL_SERVERS and SUNDIAL_CERTS point the command to the lock's cluster.",
    )
    .addOption(ttlOption("time after which an unresponsive holder loses the lock"))
    .option(
      "--value <value>",
      "text that identifies this holder on the web page and to observe (default: the host name and process ID)",
    )
    .option(
      "--limit <count>",
      `how many clients can hold the lock at once, up to ${KV_LOCK_LIMIT_MAX}; the lowest limit among the holders applies, and fencing tokens do not order them (default: 1)`,
      integerParser(1, KV_LOCK_LIMIT_MAX),
    )
    .option(
      "--wait <time>",
      "how long to wait for the lock, or 0 to try only once (default: no limit)",
      durationParser(0, KV_LEASE_MAX_MS),
    )
    .option(
      "-E, --conflict-exit-code <code>",
      "exit code if the lock was not acquired within --wait (default: 1)",
      integerParser(0, 255),
    )
    .option("-q, --quiet", "print no message if the lock was not acquired within --wait")
    .option(
      "--min-hold <time>",
      "keep the lock for at least this long, so that a short cron job runs on only one machine",
      durationParser(0, MIN_HOLD_MAX_MS),
    )
    .option(
      "--leave-background",
      "do not wait for the command's background processes, such as a daemon; they continue without the lock",
    )
    .action(run(() => import("../commands/lock.ts"), "lock"));
}
