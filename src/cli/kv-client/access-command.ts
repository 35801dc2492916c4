import type { Command } from "commander";
import type { Runner } from "./command-context.ts";
import type { AccessTestOptions } from "./commands/access.ts";
import { gathered } from "./option-values.ts";

export function addAccess(program: Command, run: Runner): void {
  const access = program
    .command("access")
    .summary("Show or change who may do what.")
    .description(
      "Show or change who may do what. WHO is user:NAME or group:NAME, as named in certificates; RIGHTS is a comma-separated list of read, write and admin; PREFIX is a key prefix, or '' for all keys. Before the first grant everybody with a certificate may do everything.",
    );
  const add = (name: string, summary: string, denied: boolean): void => {
    access
      .command(`${name} <who> <rights> [prefix]`)
      .description(summary)
      .action(
        async (who: string, rights: string, prefix: string | undefined, _: object, command: Command) => {
          const { accessAdd } = await import("./commands/access.ts");
          await run(command, (context) => accessAdd(context, denied, who, rights, prefix));
        },
      );
  };
  add("grant", "Grant rights to a user or group. The first grant must be admin.", false);
  add("deny", "Deny rights to a user or group, overriding any grant.", true);
  access
    .command("revoke <who> [rights] [prefix]")
    .description("Remove a grant or a denial.")
    .action(
      async (
        who: string,
        rights: string | undefined,
        prefix: string | undefined,
        _: object,
        command: Command,
      ) => {
        const { accessRevoke } = await import("./commands/access.ts");
        await run(command, (context) => accessRevoke(context, who, rights, prefix));
      },
    );
  access
    .command("list")
    .description("Print all rights.")
    .action(async (_: object, command: Command) => {
      const { accessList } = await import("./commands/access.ts");
      await run(command, accessList);
    });
  access
    .command("test <who> <rights> [key]")
    .description("Check whether a user or group has rights to a key, or to all keys. Exit code 1 if not.")
    .option("--group <name>", "a user's group; may be repeated", gathered)
    .action(
      async (
        who: string,
        rights: string,
        key: string | undefined,
        options: AccessTestOptions,
        command: Command,
      ) => {
        const { accessTest } = await import("./commands/access.ts");
        await run(command, (context) => accessTest(context, who, rights, key, options));
      },
    );
}
