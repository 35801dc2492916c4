import { Argument, type Command, Option } from "commander";
import type { Runner } from "./command-context.ts";
import type { DelOptions } from "./commands/del.ts";
import { integerParser, parseNumber } from "./option-values.ts";

/* Commands that change keys, except put. */

export function addDel(program: Command, run: Runner): void {
  program
    .command("del [keys...]")
    .aliases(["rm", "delete"])
    .usage("[options] (<key> | --prefix <prefix> | --range <start> <end>)")
    .description("Delete a key, or many at once.")
    .addOption(
      new Option("--prefix <prefix>", "all keys with this prefix").conflicts(["range", "ifRevision"]),
    )
    .addOption(
      new Option("--range", "all keys from START up to but not including END").conflicts([
        "prefix",
        "ifRevision",
      ]),
    )
    .addOption(ifRevisionOption())
    .action(async (keys: string[], options: DelOptions, command: Command) => {
      const { del } = await import("./commands/del.ts");
      await run(command, (context) => del(context, keys, options));
    });
}

export function addIncr(program: Command, run: Runner): void {
  program
    .command("incr <key>")
    .description("Add to the number in a key, and print the sum.")
    .addArgument(
      new Argument("[number]", "the amount to add; may be negative").argParser(parseNumber).default(1),
    )
    .action(async (key: string, number: number, _options: object, command: Command) => {
      const { incr } = await import("./commands/incr.ts");
      await run(command, (context) => incr(context, key, number));
    });
}

export function addTxn(program: Command, run: Runner): void {
  program
    .command("txn [file]")
    .description("Change several keys at once, or none.")
    .addHelpText("after", TXN_HELP)
    .action(async (file: string | undefined, _options: object, command: Command) => {
      const { txn } = await import("./commands/txn.ts");
      await run(command, (context) => txn(context, file));
    });
}

export function ifRevisionOption(): Option {
  const text = "write only if this revision is the last change of the key; 0: only if the key does not exist";
  return new Option("--if-revision <revision>", text).argParser(integerParser(0));
}

const TXN_HELP = `
Example:
  if seat/12 missing                 # nobody has it
  if stock >= 1
  put seat/12 "Ann B."
  add stock -1
  else                               # what to do if one of these does not hold
  get seat/12

Conditions:
  if KEY = VALUE       also !=       if KEY exists       if KEY missing
  if KEY < NUMBER      also <= > >=  if KEY revision N   it was last changed by this revision
  if KEY lease LEASE   the key is bound to this lease

Commands:
  put KEY VALUE        get KEY       del KEY             add KEY [NUMBER]
  range --prefix PREFIX              del --prefix PREFIX
  range --range START END            del --range START END
  put --numbered KEY VALUE           a new key: KEY followed by an increasing number in 16 hex digits

What has spaces stands in quotes, in which \\n, \\t, \\", \\\\ and \\xff stand for what cannot be written.

Exit code 1: a condition does not hold, and there is no else; nothing was written.`;
