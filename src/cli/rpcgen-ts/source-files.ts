import { readdirSync, readFileSync, statSync } from "node:fs";
import { join, relative, sep } from "node:path";
import { describeSystemError, errnoOf } from "../../base/system-error.ts";
import { decodeText, EncodingError } from "../../base/text-encoding.ts";
import { Source } from "../../rpcgen/index.ts";

export const STANDARD_INPUT = "-";

/** The error for a source file that cannot be read or decoded. */
export class UnreadableFile extends Error {}

/** Reads `.x` files, and records which files were included. */
export class SourceFiles {
  /** The paths of the files that others include. */
  readonly included: string[] = [];
  private readonly readInput: () => Promise<Uint8Array>;

  constructor(readInput: () => Promise<Uint8Array>) {
    this.readInput = readInput;
  }

  /** @param inputDirectory  the directory in which standard input is taken to be, for `#include "file"` */
  async source(input: string, inputDirectory: string = "."): Promise<Source> {
    if (input !== STANDARD_INPUT) return new Source(readText(input), sourceName(input));
    return new Source(textOf(await this.readInput(), input), sourceName(join(inputDirectory, "<stdin>")));
  }

  /** Reads an included file. Returns undefined unless it is a regular file, because a device could be endless. */
  include(path: string): string | undefined {
    if (fileAt(path) === undefined) return undefined;
    this.included.push(path);
    return readText(path);
  }
}

/** Returns the relative path with forward slashes, which is what error messages show. */
function sourceName(path: string): string {
  return relative(process.cwd(), path).split(sep).join("/");
}

/**
 * The identity of a file, which is the same for all paths and links that lead to it; undefined if there is no
 * file.
 */
export function fileAt(path: string): string | undefined {
  if (path === STANDARD_INPUT) return undefined;
  try {
    const found = statSync(path, { bigint: true });
    return found.isFile() ? `${found.dev}:${found.ino}` : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the paths that a shell would give for `PATH/*.x`, or undefined if `path` is no directory. */
export function interfaceFilesIn(path: string): string[] | undefined {
  if (path === STANDARD_INPUT) return undefined;
  try {
    const names = readdirSync(path).filter((name) => name.endsWith(".x") && !name.startsWith("."));
    return names.map((name) => join(path, name));
  } catch (error) {
    if (errnoOf(error) === "ENOTDIR") return undefined;
    throw new UnreadableFile(`cannot read ${path}: ${describeSystemError(error)}`);
  }
}

function readText(path: string): string {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw new UnreadableFile(`cannot read ${path}: ${describeSystemError(error)}`);
  }
  return textOf(bytes, path);
}

/** Invalid bytes are accepted, because old files have authors' names in Latin-1. Outside comments, the compiler rejects them. */
function textOf(bytes: Uint8Array, path: string): string {
  try {
    const text = decodeText(bytes, false);
    // Convert classic Mac OS line endings (CR), with which a `//` comment would never end.
    return text.includes("\n") ? text : text.replaceAll("\r", "\n");
  } catch (error) {
    if (!(error instanceof EncodingError)) throw error;
    throw new UnreadableFile(
      `cannot read ${path === STANDARD_INPUT ? "standard input" : path}: ${error.message}`,
    );
  }
}
