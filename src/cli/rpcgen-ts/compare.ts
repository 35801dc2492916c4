import { type Command, CommanderError } from "commander";
import { compareFiles } from "../../rpcgen/compatibility/compare-files.ts";
import { RpcgenError } from "../../rpcgen/index.ts";
import { reportChanges } from "./change-report.ts";
import { Failures } from "./failures.ts";
import { compileOptions, type RpcgenFlags } from "./flags.ts";
import { EXIT_FAILED, FAILED, type RpcgenStreams, stop } from "./outcome.ts";
import { SourceFiles, STANDARD_INPUT } from "./source-files.ts";

/** Runs `--compatible-with`. A file with errors causes exit code 2, so that 1 always means an incompatible change. */
export async function compare(
  files: readonly string[],
  flags: RpcgenFlags,
  command: Command,
  streams: RpcgenStreams,
): Promise<void> {
  const oldFile = flags.compatibleWith!;
  const newFile = files[0]!;
  if (files.length > 1)
    command.error("error: --compatible-with compares one file; name the files that it uses with --import");
  if (oldFile === STANDARD_INPUT && newFile === STANDARD_INPUT)
    command.error("error: only one of the two files can be standard input");
  const sources = new SourceFiles(streams.readInput);
  const options = { ...compileOptions(flags), readFile: (path: string) => sources.include(path) };
  try {
    const comparison = compareFiles(
      { old: await sources.source(oldFile), new: await sources.source(newFile) },
      options,
    );
    streams.writeOutput(reportChanges(comparison, flags.json === true ? "json" : "text"));
    if (!comparison.compatible) throw new CommanderError(EXIT_FAILED, FAILED, "incompatible changes");
  } catch (error) {
    if (!(error instanceof RpcgenError)) throw error;
    const failures = new Failures();
    failures.addErrors(error);
    streams.writeError(`${failures}\n`);
    stop(streams, `cannot compare ${newFile} with ${oldFile}`);
  }
}
