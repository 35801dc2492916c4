import { Argument, type Command, Option } from "commander";
import { KV_LEASE_MAX_MS, KV_LEASE_MIN_MS } from "../../kv/gen/kv.ts";
import type { Runner } from "./command-context.ts";
import type { LockCommandOptions } from "./commands/lock.ts";
import { durationParser, integerParser } from "./option-values.ts";
import { atDashes, commandAfterDashes } from "./watch-command.ts";

const DEFAULT_TTL_MS = 10_000;
const WAIT_MAX_MS = KV_LEASE_MAX_MS;

const ttlParser = durationParser(KV_LEASE_MIN_MS, KV_LEASE_MAX_MS);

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
      waitParser,
    )
    .option(
      "-E, --conflict-exit-code <code>",
      "the exit code when the wait is over and somebody else has the lock (default: 1)",
      integerParser(0, 255),
    )
    .action(async (name: string, words: string[], options: LockCommandOptions, command: Command) => {
      const { lock } = await import("./commands/lock.ts");
      const typed = (program as Command & { readonly rawArgs: readonly string[] }).rawArgs;
      const { keys, toRun } = atDashes([name, ...words], typed, false);
      await run(command, (context) => lock(context, keys, toRun, options));
    });
}

export function addElect(program: Command, run: Runner): void {
  program
    .command("elect <name> <value> [words...]")
    .usage("[options] <name> <value> [-- <command...>]")
    .summary("Stand for election, and lead.")
    .description(
      "Stand for election, and lead until the program is stopped. Prints the ticket once elected. The value identifies this candidate to observers. With a command after --, run that once elected, as lock does, and lead until it ends.",
    )
    .addOption(ttlOption("how long the others wait for a leader that has gone silent"))
    .action(
      async (name: string, value: string, words: string[], options: LockCommandOptions, command: Command) => {
        const { elect } = await import("./commands/elect.ts");
        await run(command, (context) =>
          elect(context, name, value, commandAfterDashes(program, command, words), options),
        );
      },
    );
  program
    .command("observe <name>")
    .summary("Print who leads, and each change.")
    .description(
      "Print the value of the leader, and a new line whenever another one leads. The line is empty when nobody leads.",
    )
    .option("--once", "print only the current leader; exit code 1 if there is none")
    .action(async (name: string, options: { readonly once?: boolean }, command: Command) => {
      const { observe } = await import("./commands/elect.ts");
      await run(command, (context) => observe(context, name, options.once === true));
    });
}

export function addLease(program: Command, run: Runner): void {
  const lease = program
    .command("lease")
    .summary("Let keys expire.")
    .description("Let keys expire unless their lease is renewed: see put --lease.");
  lease
    .command("grant")
    .description("Create a lease, and print its id.")
    .addArgument(new Argument("<time>", "how long it lives unless it is renewed").argParser(ttlParser))
    .action(async (ttlMs: number, _options: object, command: Command) => {
      const { leaseGrant } = await import("./commands/lease.ts");
      await run(command, (context) => leaseGrant(context, ttlMs));
    });
  lease
    .command("renew <id...>")
    .description("Restart the timers of leases.")
    .option("--keep", "keep renewing until the program is stopped")
    .action(async (ids: string[], options: { readonly keep?: boolean }, command: Command) => {
      const { leaseRenew } = await import("./commands/lease.ts");
      await run(command, (context) => leaseRenew(context, ids, options.keep === true));
    });
  lease
    .command("revoke <id>")
    .description("End a lease now, and delete its keys.")
    .action(async (id: string, _options: object, command: Command) => {
      const { leaseRevoke } = await import("./commands/lease.ts");
      await run(command, (context) => leaseRevoke(context, id));
    });
  lease
    .command("list")
    .description("Print all leases, except those of locks.")
    .action(async (_options: object, command: Command) => {
      const { leaseList } = await import("./commands/lease.ts");
      await run(command, leaseList);
    });
}

function ttlOption(text: string): Option {
  return new Option("--ttl <time>", text).argParser(ttlParser).default(DEFAULT_TTL_MS, "10s");
}

function waitParser(text: string): number {
  return durationParser(0, WAIT_MAX_MS)(text);
}
