import { InvalidArgumentError } from "commander";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { type RevisionOrTime, revisionOrTimeParser } from "../time/time-text.ts";
import {
  diffOption,
  excludeOption,
  excludeOptionalOption,
  exitCodeOption,
  REVISION_OR_TIME,
  rawPrefixOption,
  strictOption,
} from "./shared-options.ts";

export function addRollback(program: Command, run: Runner): void {
  program
    .command("rollback [key]")
    .summary("Restore keys to an earlier revision or time, or undo one revision.")
    .description(
      `Restore a key or a prefix to an earlier revision with --to, or reverse one revision with --undo. A rollback is a new write, so watchers see it and it can be rolled back too. It skips and lists lock keys and expiring keys. It is atomic if it fits in one transaction.\n\n${REVISION_OR_TIME}`,
    )
    .option(
      "--to <revision>",
      "restore changed and deleted keys, and delete keys created since",
      revisionOrTimeParser(0),
    )
    .option(
      "--undo <revision>",
      "reverse this revision, or the only change of the keys in this day, minute, second or millisecond; fail if one of its keys has changed again",
      parseUndo,
    )
    .option("--prefix <prefix>", "roll back all keys with this prefix")
    .option("--whole-store", "roll back every key in the store")
    .addOption(rawPrefixOption())
    .addOption(excludeOption("leave matching keys as they are"))
    .addOption(excludeOptionalOption())
    .option("--batches", "allow --undo to use several transactions, as --to always may")
    .option("--replace-expiring", "also overwrite or delete keys that now have a lease")
    .option("--assume-permanent", "restore values whose expiry an older server did not record")
    .option(
      "--assume-no-locks",
      "treat keys of unknown expiry that look like lock keys as permanent numbered keys",
    )
    .addOption(strictOption())
    .option("--dry-run", "print the changes without making them")
    .addOption(diffOption())
    .addOption(exitCodeOption())
    .action(run(() => import("../commands/rollback.ts"), "rollback"));
}

function parseUndo(text: string): RevisionOrTime {
  const given = revisionOrTimeParser(1)(text);
  if (typeof given === "number" || given.form !== "age") return given;
  throw new InvalidArgumentError(
    "A duration names no single change. Write the revision or the time that kv_client log shows, or go back to a time with --to.",
  );
}
