import { parseTtl } from "../arguments/option-values.ts";
import { Argument, type Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

const code = () => import("../commands/lease.ts");

export function addLease(program: Command, run: Runner): void {
  const lease = program
    .command("lease")
    .summary("Manage leases, which make keys expire.")
    .description(
      "Manage leases. A key that is attached to a lease with put --lease is deleted when the lease expires or is revoked.",
    );
  lease
    .command("grant")
    .description("Create a lease, and print its ID.")
    .addArgument(new Argument("<time>", "time to live, which restarts with each renewal").argParser(parseTtl))
    .action(run(code, "leaseGrant"));
  lease
    .command("renew <id...>")
    .description("Restart the time to live of one or more leases.")
    .option("--keep", "keep renewing until interrupted")
    .action(run(code, "leaseRenew"));
  lease
    .command("revoke <id>")
    .description("Revoke a lease, and delete its keys.")
    .action(run(code, "leaseRevoke"));
  lease
    .command("list")
    .description("List all leases, except the leases of locks.")
    .action(run(code, "leaseList"));
  lease.command("keys <id>").description("List the keys of a lease.").action(run(code, "leaseKeys"));
}
