import { collectValues, durationParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { conventionOption, fallbackFileOption } from "./shared-options.ts";

const WAIT_MAX_MS = 3_600_000;

function collectNames(list: string, earlier: string[] | undefined): string[] {
  return [...(earlier ?? []), ...list.split(",")];
}

export function addRun(program: Command, run: Runner): void {
  program
    .command("run [command...]")
    .usage("[options] --env <prefix> -- <command...>")
    .summary("Run a command with a document as its environment.")
    .description(
      `Run a command with the keys under a prefix as environment variables, and exit with its exit code. Under the prefix shop/, the key shop/db/host becomes DB_HOST. A key replaces an inherited variable. No shell is involved, and the command gets every signal unchanged.

A key that would set a variable that controls a loader, an interpreter, a shell or a path, such as LD_PRELOAD, NODE_OPTIONS or PATH, is an error unless --allow or --omit names the variable.`,
    )
    .option(
      "--env <prefix>",
      "the prefix of the document (required); later prefixes override earlier ones",
      collectValues,
    )
    .addOption(fallbackFileOption())
    .addOption(conventionOption())
    .option(
      "--allow <variables>",
      "let the store set these control variables, separated by commas",
      collectNames,
    )
    .option("--omit <variables>", "do not take these variables from the store", collectNames)
    .option("--restart", "restart the command when its variables change; an invalid change is only reported")
    .option(
      "--debounce <time>",
      "restart once per burst: when no change has arrived for this time, or after ten times this time at the latest",
      durationParser(1, WAIT_MAX_MS),
    )
    .option(
      "--jitter <time>",
      "delay each restart by a random time up to this, so that a fleet does not restart at once",
      durationParser(1, WAIT_MAX_MS),
    )
    .option(
      "--stop-timeout <time>",
      "in a restart, kill the command if it has not exited this long after SIGTERM (default: 30s)",
      durationParser(1, WAIT_MAX_MS),
    )
    .action(run(() => import("../commands/run.ts"), "run"));
}
