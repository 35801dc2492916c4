/** The option `import --check`, which lets a command judge a document before it is written. */
import { IS_WINDOWS } from "../../../base/os/platform.ts";
import type { Judge } from "../../../kv/bulk/changes/resulting-document.ts";
import { DocumentError } from "../../../kv/document/document-error.ts";
import { jsonOfDocument } from "../../../kv/document/document-json.ts";
import { CommandEnd, CommandFailure, EXIT_INTERRUPTED, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { rejection } from "./explain.ts";

/** @param line  a command line for the system's shell */
export async function documentCheck(context: CommandContext, line: string): Promise<Judge> {
  // An unset shell variable must not turn the check into one that always succeeds.
  if (line.trim() === "") throw rejection("--check is empty; give a command, or leave out the option");
  const { requireOneCluster } = await import("../job/job-cluster.ts");
  const { runJob } = await import("../job/run-job.ts");
  await requireOneCluster(context);
  return async (read) => {
    const document = await read().catch((error: unknown) => {
      throw error instanceof DocumentError
        ? rejection(`the result would be no document: ${error.message}`)
        : error;
    });
    const command = IS_WINDOWS ? ["cmd.exe", "/d", "/s", "/c", line] : ["/bin/sh", "-c", line];
    const input = `${jsonOfDocument(document)}\n`;
    const { code, how, wasInterrupted } = await runJob(context, command, { input, printsToStderr: true });
    if (wasInterrupted) throw new CommandEnd(EXIT_INTERRUPTED);
    if (code !== 0)
      throw new CommandFailure(ExitCode.NO, `nothing written: the check ended with ${how}`, "COMMAND_FAILED");
  };
}
