import { existsSync, realpathSync } from "node:fs";
import { dirname, isAbsolute, relative, resolve, sep } from "node:path";
import { type Command, CommanderError } from "commander";
import { compareInterfaces } from "../../rpcgen/compatibility/compare-files.ts";
import { Interface } from "../../rpcgen/compatibility/interface.ts";
import { RpcgenError } from "../../rpcgen/index.ts";
import { reportChanges } from "./change-report.ts";
import { Failures } from "./failures.ts";
import { compileOptions, type RpcgenFlags } from "./flags.ts";
import { EXIT_FAILED, FAILED, type RpcgenStreams, stop, warn } from "./outcome.ts";
import { fileAt, interfaceFilesIn, SourceFiles, STANDARD_INPUT } from "./source-files.ts";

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
  const oldPath = flags.compatibleWith!;
  const oldFiles = oldFilesFor(files, oldPath, command);
  const cannotCompare = `cannot compare ${files.length === 1 ? files[0] : `${files.length} files`} with ${oldPath}`;
  if (oldFiles.length === 0) stop(streams, `${cannotCompare}: the directory has no .x files`);
  if (fileAt(oldPath) !== undefined && fileAt(oldPath) === fileAt(files[0]!))
    stop(streams, `${cannotCompare}: they are the same file`);

  const { include = [], oldInclude = [], sharedInclude = [] } = flags;
  const current = await readVersion(files, [...include, ...sharedInclude], ".", flags, streams);
  if (current.definitions === undefined) stop(streams, cannotCompare);
  const old = await readVersion(
    oldFiles,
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

  const comparison = compareInterfaces({ old: old.definitions, new: current.definitions }, flags.ignore);
  for (const name of comparison.unmatched) warn(streams, `warning: --ignore ${name} matches no change`);
  streams.writeOutput(reportChanges(comparison, flags.json === true ? "json" : "text"));
  if (!comparison.compatible) throw new CommanderError(EXIT_FAILED, FAILED, "incompatible changes");
}

/** Returns the files of the old version, after checking that they can correspond to the new files. */
function oldFilesFor(newFiles: readonly string[], oldPath: string, command: Command): string[] {
  const inDirectory = interfaceFilesIn(oldPath);
  if (inDirectory === undefined && newFiles.length > 1)
    command.error(
      "error: --compatible-with FILE compares one file; for several, name the directory of the old files",
    );
  if (oldPath === STANDARD_INPUT && newFiles.includes(STANDARD_INPUT))
    command.error("error: only one of the two files can be standard input");
  // The old versions of files in other directories would not be read, so their changes would be missed.
  if (new Set(newFiles.map((file) => dirname(resolve(file)))).size > 1)
    command.error(
      "error: the new files are in several directories; run --compatible-with for each directory",
    );
  return inDirectory ?? [oldPath];
}

/** @param inputDirectory  the directory in which a file is taken to be if it is standard input */
async function readVersion(
  paths: readonly string[],
  includeDirectories: readonly string[],
  inputDirectory: string,
  flags: RpcgenFlags,
  streams: RpcgenStreams,
): Promise<Version> {
  const files = new SourceFiles(streams.readInput);
  const sources = await Promise.all(paths.toSorted().map((path) => files.source(path, inputDirectory)));
  const options = {
    ...compileOptions(flags),
    includeDirectories,
    readFile: (path: string) => files.include(path),
  };
  try {
    const definitions = new Interface(sources, options);
    return { definitions, paths: [...paths, ...files.included] };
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
