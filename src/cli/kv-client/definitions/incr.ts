import { parseNumber, parseTtl } from "../arguments/option-values.ts";
import { Argument, type Command, Option } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addIncr(program: Command, run: Runner): void {
  program
    .command("incr <key>")
    .description("Atomically add to a number, and print the result.")
    .addArgument(
      new Argument("[number]", "the amount to add; may be negative").argParser(parseNumber).default(1),
    )
    .option("--ttl <time>", "time to live of the key, if this command creates it", parseTtl)
    .addOption(
      new Option("--if-exists", "fail instead of creating a missing or expired key").conflicts("ttl"),
    )
    .action(run(() => import("../commands/incr.ts"), "incr"));
}
