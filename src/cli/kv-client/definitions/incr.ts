import { parseNumber } from "../arguments/option-values.ts";
import { Argument, type Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { parseTtl } from "./shared-options.ts";

export function addIncr(program: Command, run: Runner): void {
  program
    .command("incr <key>")
    .description("Add to the number in a key, and print the sum.")
    .addArgument(
      new Argument("[number]", "the amount to add; may be negative").argParser(parseNumber).default(1),
    )
    .option("--ttl <time>", "if this creates the key, it goes away after that time", parseTtl)
    .action(run(() => import("../commands/incr.ts"), "incr"));
}
