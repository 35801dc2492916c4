import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync, realpathSync } from "node:fs";
import { dirname, join, sep } from "node:path";
import { setImmediate } from "node:timers/promises";
import { errnoOf } from "../../../base/system-error.ts";
import { directoryOfMarksKey } from "../../document/marks.ts";
import type { ExportMarker } from "../../formats/export-lines.ts";
import { type InputPair, markerOf } from "../../formats/pair-file.ts";
import { KV_VALUE_MAX } from "../../gen/kv.ts";
import { startsWith } from "../base/key-prefix.ts";
import { Exclusions } from "../reading/exclusions.ts";
import { levelsOf } from "../reading/included-ranges.ts";
import { isGitDirectory, isPath, MARKER_FILE, withSlashes } from "./tree-paths.ts";

const HIDDEN_NAME = /^\.|^(Thumbs\.db|desktop\.ini)$/;
/** Matches what an editor or a patch adds to the name of a file's backup. */
const BACKUP_AFFIX = /~$|^#|#$|\.(bak|orig|rej|swp)$/g;
const SLASH = Buffer.from("/");
const NO_VALUE = Buffer.alloc(0);
const FILES_PER_TURN = 256;

/** Reads a directory as keys. It follows no symbolic links, because they could lead to any file of the user. */
export class TreeReader {
  /** True if the directory overlaps an export that was cut short. This is final once the directory has been read. */
  hasIncompleteEnd = false;
  /** The path as the caller gave it. */
  readonly directory: string;
  private readonly root: string;
  private readonly prefix: Buffer;
  private readonly excludedPaths: Pick<Exclusions, "has" | "hasAll">;
  /** The finished exports that had exclusions, by the real path of their directory, with slashes and a final slash. */
  private readonly exports = new Map<string, { readonly prefix: Buffer; readonly exclusions: Exclusions }>();
  /** The paths of the files that an export did not write, although their keys existed. */
  private readonly skippedPaths = new Set<string>();
  /** The directories that have been read, by the prefix of their keys in Latin-1. */
  private readonly directories = new Map<string, { readonly isEmpty: boolean }>();

  constructor(directory: string, prefix: Buffer, exclusions: Exclusions) {
    this.directory = directory;
    this.root = contentOf(realpathSync(directory));
    this.prefix = prefix;
    this.excludedPaths = exclusions.inDirectory(directory);
    for (let path = this.root; path !== dirname(path); path = dirname(path)) this.readMarker(dirname(path));
  }

  async *read(): AsyncGenerator<InputPair[], void> {
    let count = 0;
    for (const pair of this.walk(this.root, this.prefix, false)) {
      yield [pair];
      // Files are read synchronously, so yield to the event loop regularly to let requests make progress.
      if (count++ % FILES_PER_TURN === 0) await setImmediate();
    }
  }

  /** Whether the import would have read this key's file if it existed, so that a missing file means a deleted key. */
  provesAbsent(key: Buffer): boolean {
    if (!startsWith(key, this.prefix)) return false;
    const rest = key.subarray(this.prefix.length);
    if (!isPath(rest) || this.isExcluded(key) || this.isExcludedByExport(key)) return false;
    let path = this.root;
    try {
      for (const name of rest.toString().split("/")) {
        path = join(path, name);
        const stats = lstatSync(path);
        if (!stats.isDirectory() && !stats.isFile()) return false;
      }
      return false;
    } catch (error) {
      return errnoOf(error) === "ENOENT" || errnoOf(error) === "ENOTDIR";
    }
  }

  /** Whether a directory has the path of this key's file. */
  isDirectory(key: Buffer): boolean {
    return this.directories.has(`${key.toString("latin1")}/`);
  }

  /** The prefixes of the subdirectories that are empty. This is final once the directory has been read. */
  get emptyLevels(): Buffer[] {
    const empty = [...this.directories].filter(([, { isEmpty }]) => isEmpty);
    return empty.map(([level]) => Buffer.from(level, "latin1")).filter((level) => !level.equals(this.prefix));
  }

  /** Whether the key's file would be below an empty directory, such as a missing submodule or an unmounted volume. */
  isBelowEmptyDirectory(key: Buffer): boolean {
    return levelsOf(key).some((level) => this.directories.get(level.toString("latin1"))?.isEmpty);
  }

  /** Whether the export that wrote the directory left out this key, which must have the directory's prefix. */
  isExcludedByExport(key: Buffer): boolean {
    const path = join(this.root, key.subarray(this.prefix.length).toString());
    return this.skippedPaths.has(path) || this.wasExcluded(withSlashes(path), "has");
  }

  /** Whether the import, or the export that wrote the directory, excludes every key that starts with `prefix`. */
  excludesAll(prefix: Buffer): boolean {
    if (!startsWith(prefix, this.prefix)) return false;
    const rest = prefix.subarray(this.prefix.length);
    return (
      this.excludedPaths.hasAll(rest) ||
      this.wasExcluded(`${withSlashes(join(this.root, sep))}${rest}`, "hasAll")
    );
  }

  private wasExcluded(path: string, test: "has" | "hasAll"): boolean {
    return [...this.exports].some(
      ([directory, { prefix, exclusions }]) =>
        path.startsWith(directory) &&
        exclusions[test](Buffer.concat([prefix, Buffer.from(path.slice(directory.length))])),
    );
  }

  private *walk(directory: Buffer | string, prefix: Buffer, isInStray: boolean): Generator<InputPair, void> {
    this.readMarker(directory.toString());
    const content = contentOf(directory);
    const names = readdirSync(content, { encoding: "buffer" });
    const isEmpty = names.every((name) => isGitDirectory(name.toString()));
    this.directories.set(prefix.toString("latin1"), { isEmpty });
    for (const name of names.sort(Buffer.compare)) {
      const text = name.toString();
      const path = Buffer.concat([Buffer.from(content), SLASH, name]);
      const key = Buffer.concat([prefix, name]);
      // Try the patterns first, so that a pattern for an ignored file does not count as unmatched.
      const isExcluded = this.isExcluded(key);
      if (text === MARKER_FILE || isGitDirectory(text)) continue;
      const stats = lstatSync(path);
      const original = text.replace(BACKUP_AFFIX, "");
      const isBackup = original !== text && original !== "" && existsSync(`${content}/${original}`);
      const isStray = isInStray || isBackup || (HIDDEN_NAME.test(text) && directoryOfMarksKey(text) !== "");
      const pair = { key, value: NO_VALUE, line: 0, expiry: "permanent" } as const;
      if (isExcluded) yield { ...pair, unfit: "excluded" };
      else if (stats.isDirectory()) yield* this.walk(path, Buffer.concat([key, SLASH]), isStray);
      else if (!stats.isFile()) yield { ...pair, unfit: "notAFile" };
      else if (stats.size > KV_VALUE_MAX) yield { ...pair, unfit: "valueTooLarge" };
      else {
        const value = readFileSync(path);
        yield { ...pair, value, warning: isStray ? "hiddenFile" : warningFor(value) };
      }
    }
  }

  private isExcluded(key: Buffer): boolean {
    return this.excludedPaths.has(key.subarray(this.prefix.length));
  }

  private readMarker(directory: string): void {
    const path = join(directory, MARKER_FILE);
    if (lstatSync(path, { throwIfNoEntry: false })?.isFile() !== true) return;
    const marker = parseMarker(readFileSync(path, "utf8"));
    for (const skipped of marker?.skipped ?? []) this.skippedPaths.add(join(directory, skipped));
    if (marker?.last)
      this.exports.set(withSlashes(join(directory, sep)), {
        prefix: marker.prefix,
        exclusions: new Exclusions(marker.exclude),
      });
    else this.hasIncompleteEnd = true;
  }
}

/** Parses the metadata file of a directory export. Returns undefined if it is damaged, as after an interruption. */
function parseMarker(text: string): ExportMarker | undefined {
  try {
    return markerOf(JSON.parse(text), 1);
  } catch {
    return undefined;
  }
}

/**
 * Returns the directory that really holds the files. Kubernetes keeps the files of a mounted ConfigMap or Secret in a
 * subdirectory, to which the link `..data` points.
 */
function contentOf<Path extends Buffer | string>(directory: Path): Path | string {
  const link = `${directory}/..data`;
  if (lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink() !== true) return directory;
  const name = readlinkSync(link);
  const content = `${directory}/${name}`;
  return /^\.\.[^/]+$/.test(name) && lstatSync(content).isDirectory() ? content : directory;
}

function warningFor(value: Buffer): InputPair["warning"] {
  return value.length < 24 && /^-?\d+\r?\n$/.test(value.toString()) ? "numberWithNewline" : undefined;
}
