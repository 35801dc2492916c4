import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addTxn(program: Command, run: Runner): void {
  program
    .command("txn [file]")
    .description("Change several keys at once, or none.")
    .addHelpText("after", TXN_HELP)
    .action(run(() => import("../commands/txn.ts"), "txn"));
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
  put KEY VALUE --ttl TIME           also --lease ID, --keep-ttl

What has spaces or begins with # stands in 'single' or "double" quotes.
In double quotes, \\n, \\t, \\", \\\\ and \\xff stand for what cannot be written.

Exit code 1: a condition does not hold, and there is no else; nothing was written.`;
