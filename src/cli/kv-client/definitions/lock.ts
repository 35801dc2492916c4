import { KV_LEASE_MAX_MS } from "../../../kv/gen/kv.ts";
import { durationParser, integerParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { ttlOption } from "./shared-options.ts";

export function addLock(program: Command, run: Runner): void {
  program
    .command("lock <name> [words...]")
    .usage("[options] <name> -- <command...>")
    .summary("Run a command while a lock is held.")
    .description(
      "Wait for a lock, run a command, and release the lock. SUNDIAL_TICKET gives the command its ticket, a number that increases with each holder: any resource that the command changes must reject tickets lower than the highest it has seen. Within this store, have transactions check that the key in SUNDIAL_PLACE exists. The lock is held until all that the command has started has ended; if it is lost, or kv_client is killed or stopped, they are ended.",
    )
    .addOption(ttlOption("how long the others wait for a holder that has gone silent"))
    .option(
      "--wait <time>",
      "how long to wait for the lock; 0: not at all (default: no time limit)",
      durationParser(0, KV_LEASE_MAX_MS),
    )
    .option(
      "-E, --conflict-exit-code <code>",
      "the exit code when the wait is over and somebody else has the lock (default: 1)",
      integerParser(0, 255),
    )
    .action(run(() => import("../commands/lock.ts"), "lock"));
}
