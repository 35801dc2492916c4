import { Argument, type Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { parseTtl } from "./shared-options.ts";

const code = () => import("../commands/lease.ts");

export function addLease(program: Command, run: Runner): void {
  const lease = program
    .command("lease")
    .summary("Let keys expire.")
    .description("Let keys expire unless their lease is renewed: see put --lease.");
  lease
    .command("grant")
    .description("Create a lease, and print its id.")
    .addArgument(new Argument("<time>", "how long it lives unless it is renewed").argParser(parseTtl))
    .action(run(code, "leaseGrant"));
  lease
    .command("renew <id...>")
    .description("Restart the timers of leases.")
    .option("--keep", "keep renewing until the program is stopped")
    .action(run(code, "leaseRenew"));
  lease
    .command("revoke <id>")
    .description("End a lease now, and delete its keys.")
    .action(run(code, "leaseRevoke"));
  lease
    .command("list")
    .description("Print all leases, except those of locks.")
    .action(run(code, "leaseList"));
}
