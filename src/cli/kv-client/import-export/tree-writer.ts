import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { basename } from "node:path";
import { errnoOf } from "../../../base/system-error.ts";
import type { KvEntry } from "../../../kv/client/keys/entries.ts";
import { type ExportRange, markerText } from "../../../kv/formats/export-lines.ts";
import { type Expiry, expiryOf } from "../../../kv/protocol/model/expiry.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { LOCK_KEY, type SkippedKeys, type SkipReason } from "../bulk/skipped-keys.ts";
import { isGitDirectory, isPath, MARKER_FILE } from "./tree-paths.ts";

const SLASH = 0x2f;

const NOT_A_PATH: SkipReason = { message: "skipped keys that are not valid file paths", isFailure: true };
const LEADING_SLASH: SkipReason = {
  message: "skipped keys whose path would start with a slash (end --prefix with that slash)",
  isFailure: true,
};
const ALSO_A_DIRECTORY: SkipReason = {
  message: "skipped keys that have the name of a directory",
  isFailure: true,
};
const UNKNOWN_EXPIRY: SkipReason = {
  message: "skipped keys whose expiry is unknown (an export to a file includes them)",
  isFailure: true,
};
const NOT_PERMANENT: Partial<Record<Expiry, SkipReason>> = {
  lock: LOCK_KEY,
  expiring: { message: "skipped keys that have a lease", isFailure: false },
  unknown: UNKNOWN_EXPIRY,
  possibleLock: UNKNOWN_EXPIRY,
};

/** Writes keys as files. The directory must be empty at first, so that no link leads out of it. */
export class TreeWriter {
  files = 0;
  /** The number of empty keys that end with a slash. Consul uses such keys for folders. */
  folders = 0;
  private readonly root: string;
  private readonly range: ExportRange;
  private readonly skipped: SkippedKeys;
  /** The missing files that an import would take for deleted keys. */
  private readonly skippedPaths: string[] = [];
  /** The paths of the directories that have been created, as their keys spell them. */
  private readonly directories = new Set<string>();

  /** @throws CommandFailure if the directory is not empty, or a system error if it cannot be written */
  constructor(root: string, range: ExportRange, skipped: SkippedKeys) {
    this.root = root;
    this.range = range;
    this.skipped = skipped;
    mkdirSync(root, { recursive: true, mode: 0o700 });
    if (!readdirSync(root).every((name) => isGitDirectory(name) || name === MARKER_FILE))
      throw new CommandFailure(
        ExitCode.USAGE,
        `${root} is not empty; use an empty directory, so that no files of deleted keys remain`,
      );
    // Remove any old marker file first, because writing would follow it if it is a symbolic link.
    this.removeMarker();
    this.writeMarker(false);
  }

  /** Writes a key as a file, or records it as skipped. Keys must be added in sorted order. */
  add(entry: KvEntry): void {
    const reason = NOT_PERMANENT[expiryOf(entry)] ?? this.write(entry);
    if (reason === undefined) return;
    this.skipped.add(reason, entry.key);
    const rest = entry.key.subarray(this.range.prefix.length);
    if (isPath(rest)) this.skippedPaths.push(rest.toString());
  }

  /** Records the keys that were left out. Marks the export as complete, unless it lacks keys of unknown expiry. */
  finish(): void {
    if (this.skipped.has(UNKNOWN_EXPIRY)) this.writeMarker(false);
    else if (this.range.exclude.length > 0 || this.skippedPaths.length > 0) this.writeMarker(true);
    else this.removeMarker();
  }

  private writeMarker(last: boolean): void {
    const marker = { ...this.range, first: true, last, skipped: this.skippedPaths };
    writeFileSync(`${this.root}/${MARKER_FILE}`, `${markerText(marker)}\n`);
  }

  private removeMarker(): void {
    const path = `${this.root}/${MARKER_FILE}`;
    if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) unlinkSync(path);
  }

  /** Writes a key as a file or directory. Returns the reason if the key has to be skipped. */
  private write({ key, value }: KvEntry): SkipReason | undefined {
    const rest = key.subarray(this.range.prefix.length);
    const isFolder = key.at(-1) === SLASH && value.length === 0;
    if (isFolder && rest.length <= 1) {
      // Only count a folder key that stands for the export's root directory, because that directory already exists.
      this.folders += 1;
      return undefined;
    }
    const path = isFolder ? rest.subarray(0, -1) : rest;
    if (!isPath(path)) return rest[0] === SLASH ? LEADING_SLASH : NOT_A_PATH;
    const names = path.toString().split("/");
    try {
      for (let depth = 1; depth < names.length; depth++) this.makeDirectory(names.slice(0, depth).join("/"));
      if (isFolder) this.writeFolder(`${this.root}/${path}`);
      else this.writeFile(`${this.root}/${path}`, value);
      return undefined;
    } catch (error) {
      // Skip a key whose name the file system rejects. EEXIST means that two names differ only in case, or that a
      // folder has the name of a file.
      if (["ENAMETOOLONG", "EEXIST", "EILSEQ"].includes(errnoOf(error) ?? "")) return NOT_A_PATH;
      throw error;
    }
  }

  private writeFolder(path: string): void {
    mkdirSync(path);
    this.directories.add(path);
    this.folders += 1;
  }

  private writeFile(path: string, value: Buffer): void {
    writeFileSync(path, value, { flag: "wx" });
    this.files += 1;
  }

  /** @throws EEXIST if the file system takes the name for another one, as when it ignores case */
  private makeDirectory(relativePath: string): void {
    const path = `${this.root}/${relativePath}`;
    if (this.directories.has(path)) return;
    if (existsAsSpelled(path)) {
      unlinkSync(path);
      this.files -= 1;
      this.skipped.add(ALSO_A_DIRECTORY, Buffer.concat([this.range.prefix, Buffer.from(relativePath)]));
    }
    mkdirSync(path);
    this.directories.add(path);
  }
}

/** Whether a file exists, and has this name on disk too. */
function existsAsSpelled(path: string): boolean {
  return existsSync(path) && basename(realpathSync.native(path)) === basename(path);
}
