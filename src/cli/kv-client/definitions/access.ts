import { gathered } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

const code = () => import("../commands/access.ts");

export function addAccess(program: Command, run: Runner): void {
  const access = program
    .command("access")
    .summary("Show or change who may do what.")
    .description(
      "Show or change who may do what. WHO is user:NAME or group:NAME, as named in certificates; RIGHTS is a comma-separated list of read, write and admin; PREFIX is a key prefix, or '' for all keys. Before the first grant everybody with a certificate may do everything.",
    );
  const add = (name: "grant" | "deny", summary: string): void => {
    access.command(`${name} <who> <rights> [prefix]`).description(summary).action(run(code, "accessAdd"));
  };
  add("grant", "Grant rights to a user or group. The first grant must be admin.");
  add("deny", "Deny rights to a user or group, overriding any grant.");
  access
    .command("revoke <who> [rights] [prefix]")
    .description("Remove a grant or a denial.")
    .action(run(code, "accessRevoke"));
  access.command("list").description("Print all rights.").action(run(code, "accessList"));
  access
    .command("test <who> <rights> [key]")
    .description("Check whether a user or group has rights to a key, or to all keys. Exit code 1 if not.")
    .option("--group <name>", "a user's group; may be repeated", gathered)
    .action(run(code, "accessTest"));
}
