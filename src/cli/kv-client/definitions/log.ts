import { InvalidArgumentError } from "commander";
import { KV_USER_MAX } from "../../../kv/gen/kv.ts";
import { isUriName } from "../../../kv/platform/uri-name.ts";
import { integerParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { revisionOrTimeParser } from "../time/time-text.ts";
import { REVISION_OR_TIME, serializableOption } from "./shared-options.ts";

export function addLog(program: Command, run: Runner): void {
  program
    .command("log [key]")
    .summary("Print who changed which keys, and when.")
    .description(
      `List the revisions that changed a key, a prefix or any key that you may read, newest first. Each line contains the revision, the time, the author, the kind of change and the key. On a terminal, the list ends after 100 revisions unless you give --limit.\n\n${REVISION_OR_TIME}`,
    )
    .option("--prefix <prefix>", "list only changes of the keys with this prefix")
    .option("--since <revision>", "end with this revision or time", revisionOrTimeParser(0))
    .option(
      "--until <revision>",
      "start at this revision, or at the end of this day, minute or second, and go back from there",
      revisionOrTimeParser(1),
    )
    .option("--user <user>", "list only the changes of this user, given as NAME or user:NAME", parseUser)
    .option("-p, --patch", "also print the old and new values as a unified diff")
    .option("-n, --limit <number>", "print at most this many revisions", integerParser(1))
    .option("--with-locks", "include the keys of locks and elections")
    .addOption(serializableOption())
    .action(run(() => import("../commands/log.ts"), "log"));
}

function parseUser(text: string): string {
  const name = text.replace(/^user:/, "");
  if (isUriName(name) || (name !== "" && Buffer.byteLength(name) <= KV_USER_MAX)) return name;
  throw new InvalidArgumentError(`Name a user in at most ${KV_USER_MAX} bytes, as in --user ann.`);
}
