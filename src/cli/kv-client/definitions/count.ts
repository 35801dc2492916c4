import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { revisionOption, serializableOption, withLocksOption, withoutLocksOption } from "./shared-options.ts";

export function addCount(program: Command, run: Runner): void {
  program
    .command("count [start] [end]")
    .summary("Count keys.")
    .description("Count the keys from START up to but not including END.")
    .option("--prefix <prefix>", "count the keys with this prefix, instead of START and END")
    .addOption(withLocksOption())
    .addOption(withoutLocksOption())
    .addOption(revisionOption())
    .addOption(serializableOption())
    .action(run(() => import("../commands/count.ts"), "count"));
}
