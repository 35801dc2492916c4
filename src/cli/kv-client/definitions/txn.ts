import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { rawPrefixOption } from "./shared-options.ts";

export function addTxn(program: Command, run: Runner): void {
  program
    .command("txn [file]")
    .description("Read and change several keys atomically.")
    .addOption(rawPrefixOption())
    .addHelpText("after", TXN_HELP)
    .action(run(() => import("../commands/txn.ts"), "txn"));
}

const TXN_HELP = `
Example:
  if seat/12 missing                 # the seat is free
  if stock >= 1
  put seat/12 "Ann B."
  add stock -1
  else                               # runs if any condition fails
  get seat/12

Conditions:
  if KEY = VALUE       also !=       if KEY exists       if KEY missing
  if KEY < NUMBER      also <= > >=  if KEY revision N   the key was last changed at this revision
  if KEY lease LEASE   the key is attached to this lease

Commands:
  put KEY VALUE        get KEY       del KEY             add KEY [NUMBER]
  range --prefix PREFIX              del --prefix PREFIX
  range --range START END            del --range START END
  del ... --with-locks               also deletes the keys of locks in the prefix or range
  put --numbered KEY VALUE           creates KEY followed by an increasing 16-digit hex number
  put KEY VALUE --ttl TIME           also --lease ID
  put KEY VALUE --keep-ttl           keep the key's expiry; nothing is written if the key is missing

Put text that contains spaces or starts with # in 'single' or "double" quotes.
Double quotes support the escape sequences \\n, \\t, \\", \\\\ and \\xff.

If a condition fails and there is no else, nothing is written and the exit code is 1.`;
