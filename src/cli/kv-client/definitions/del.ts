import { type Command, Option } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { ifRevisionOption, rawPrefixOption } from "./shared-options.ts";

export function addDel(program: Command, run: Runner): void {
  program
    .command("del [keys...]")
    .aliases(["rm", "delete"])
    .usage("[options] (<key> | --prefix <prefix> | --range <start> <end>)")
    .description("Delete a key, a prefix or a key range.")
    .addOption(
      new Option("--prefix <prefix>", "delete all keys with this prefix").conflicts(["range", "ifRevision"]),
    )
    .addOption(rawPrefixOption())
    .addOption(
      new Option("--range", "delete all keys from START up to but not including END").conflicts([
        "prefix",
        "ifRevision",
      ]),
    )
    .option(
      "--with-locks",
      "also delete lock keys in the prefix or range; their holders lose the locks, even the job that runs this command",
    )
    .addOption(
      new Option("--without-locks", "skip the lock keys without listing them").conflicts("withLocks"),
    )
    .addOption(ifRevisionOption())
    .addOption(new Option("--dry-run", "print the keys instead of deleting them").conflicts("ifRevision"))
    .action(run(() => import("../commands/del.ts"), "del"));
}
