import { existsSync, realpathSync } from "node:fs";
import { isAbsolute, relative, sep } from "node:path";
import { type Command, CommanderError } from "commander";
import { compareInterfaces } from "../../rpcgen/compatibility/compare-files.ts";
import { Interface } from "../../rpcgen/compatibility/interface.ts";
import { RpcgenError } from "../../rpcgen/index.ts";
import { reportChanges } from "./change-report.ts";
import { Failures } from "./failures.ts";
import { compileOptions, type RpcgenFlags } from "./flags.ts";
import { EXIT_FAILED, FAILED, type RpcgenStreams, stop } from "./outcome.ts";
import { fileAt, SourceFiles, STANDARD_INPUT } from "./source-files.ts";

/** One of the two compared versions. */
interface Version {
  /** The definitions, or undefined if the files have errors, which have been printed. */
  readonly definitions: Interface | undefined;
  /** The paths of all files that were read. */
  readonly paths: readonly string[];
}

const INCLUDE_ADVICE =
  "pass --old-include DIR for the old versions of included files, " +
  "or --shared-include DIR for files that have not changed, such as system headers";

/** Runs `--compatible-with`. If it cannot compare, it exits with 2, so that 1 always means an incompatible change. */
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
  const cannotCompare = `cannot compare ${newFile} with ${oldFile}`;
  if (fileAt(oldFile) !== undefined && fileAt(oldFile) === fileAt(newFile))
    stop(streams, `${cannotCompare}: they are the same file`);

  const { include = [], oldInclude = [], sharedInclude = [] } = flags;
  const current = await readVersion(newFile, [...include, ...sharedInclude], ".", flags, streams);
  if (current.definitions === undefined) stop(streams, cannotCompare);
  const old = await readVersion(
    oldFile,
    [...oldInclude, ...sharedInclude],
    oldInclude[0] ?? ".",
    flags,
    streams,
  );
  if (old.definitions === undefined)
    stop(
      streams,
      include.length > 0
        ? `${cannotCompare}: -I applies only to the new file; ${INCLUDE_ADVICE}`
        : cannotCompare,
    );
  if (old.definitions.isEmpty) stop(streams, `${cannotCompare}: the old file defines nothing`);
  const uncompared = readByBoth(old, current).filter(
    (path) => !sharedInclude.some((directory) => isWithin(path, directory)),
  );
  if (uncompared.length > 0)
    stop(
      streams,
      `${cannotCompare}: both versions read ${uncompared.join(", ")}, so a change there would be missed; ` +
        `keep the old file in a directory of its own, and ${INCLUDE_ADVICE}`,
    );

  const comparison = compareInterfaces({ old: old.definitions, new: current.definitions });
  streams.writeOutput(reportChanges(comparison, flags.json === true ? "json" : "text"));
  if (!comparison.compatible) throw new CommanderError(EXIT_FAILED, FAILED, "incompatible changes");
}

/** @param inputDirectory  the directory in which `file` is taken to be if it is standard input */
async function readVersion(
  file: string,
  includeDirectories: readonly string[],
  inputDirectory: string,
  flags: RpcgenFlags,
  streams: RpcgenStreams,
): Promise<Version> {
  const files = new SourceFiles(streams.readInput);
  const source = await files.source(file, inputDirectory);
  const options = {
    ...compileOptions(flags),
    includeDirectories,
    readFile: (path: string) => files.include(path),
  };
  try {
    const definitions = new Interface(source, options);
    return { definitions, paths: [file, ...files.included] };
  } catch (error) {
    if (!(error instanceof RpcgenError)) throw error;
    const failures = new Failures();
    failures.addErrors(error);
    streams.writeError(`${failures}\n`);
    return { definitions: undefined, paths: [] };
  }
}

/** Returns the old version's paths of the files that the new version has read too, by any path or link. */
function readByBoth(old: Version, current: Version): string[] {
  const currentFiles = new Set(current.paths.flatMap((path) => fileAt(path) ?? []));
  return [...new Set(old.paths)].filter((path) => currentFiles.has(fileAt(path) ?? ""));
}

/** Whether an existing file is below a directory, either as the paths are written or after links are resolved. */
function isWithin(file: string, directory: string): boolean {
  if (!existsSync(directory)) return false;
  const ways = [relative(directory, file), relative(realpathSync(directory), realpathSync(file))];
  return ways.some((way) => !isAbsolute(way) && way.split(sep)[0] !== "..");
}
