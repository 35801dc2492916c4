import { collectValues } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { rawPrefixOption } from "./shared-options.ts";

const code = () => import("../commands/access.ts");

const REPEAT_TEXT = "Repeat WHO RIGHTS [PREFIX] to apply several at once.";
const FORCE_TEXT = "give up your own admin permission even if only groups keep it";

export function addAccess(program: Command, run: Runner): void {
  const access = program
    .command("access")
    .summary("Show or change permissions.")
    .description(
      "Show or change permissions. WHO is user:NAME or group:NAME, as named in certificates; RIGHTS is a comma-separated list of read, write and admin; PREFIX is a key prefix, or '' for all keys. Names and prefixes have no wildcards. A new cluster with TLS allows access only to the user admin and the group admin.",
    );
  access
    .command("grant <who> <rights> [prefix] [more...]")
    .description(`Grant permissions to a user or group. ${REPEAT_TEXT}`)
    .addOption(rawPrefixOption())
    .action(run(code, "accessGrant"));
  access
    .command("deny <who> <rights> [prefix] [more...]")
    .description(`Deny permissions to a user or group, overriding any grant. ${REPEAT_TEXT}`)
    .option("--force", FORCE_TEXT)
    .action(run(code, "accessDeny"));
  access
    .command("revoke <who> [rights] [prefix]")
    .summary("Remove grants, or with --denial, denials.")
    .description(
      "Remove the matching grants of a user or group. Without PREFIX, this applies to every prefix; without RIGHTS, to every permission. Denials stay.",
    )
    .option("--denial", "remove denials instead of grants, which can give access")
    .option("--force", FORCE_TEXT)
    .action(run(code, "accessRevoke"));
  access
    .command("list")
    .description("List all permissions and revoked certificates.")
    .action(run(code, "accessList"));
  access
    .command("test <who> <rights> [key]")
    .description(
      "Check whether a user or group has permissions for a key, or for all keys. Exits with 1 if not.",
    )
    .option("--group <name>", "assume that the user is in this group; may be repeated", collectValues)
    .option("--common-name <name>", "assume that the certificate of a URI user has this common name")
    .action(run(code, "accessTest"));
  access
    .command("uri-users [state]")
    .summary("Show whether the URI in a certificate names its user, or turn that on or off.")
    .description(
      "Show whether the URI in a certificate, such as a SPIFFE ID, names its user. STATE is on or off. While it is on, a certificate with a URI is the user user:URI instead of its common name, whose denials still apply to it.",
    )
    .action(run(() => import("../commands/access-uri-users.ts"), "accessUriUsers"));
}
