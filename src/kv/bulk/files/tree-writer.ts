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
import type { KvEntry } from "../../client/keys/entries.ts";
import { type ExportRange, markerText } from "../../formats/export-lines.ts";
import { type Expiry, expiryOf } from "../../protocol/model/expiry.ts";
import { refusal } from "../base/errors.ts";
import type { Findings, Reason } from "../base/findings.ts";
import { isGitDirectory, isPath, MARKER_FILE } from "./tree-paths.ts";

const SLASH = 0x2f;

const PRIVATE_DIRECTORY = { mode: 0o700 } as const;
const PRIVATE_FILE = { mode: 0o600 } as const;
const NOT_PERMANENT: Partial<Record<Expiry, Reason>> = {
  lock: "lock",
  expiring: "hasLease",
  unknown: "unknownInTree",
  possibleLock: "unknownInTree",
};

/** Writes keys as files that only their owner can read. The directory must be empty at first, so that no link leads out of it. */
export class TreeWriter {
  files = 0;
  /** The number of empty keys that end with a slash. Consul uses such keys for folders. */
  folders = 0;
  private readonly root: string;
  private readonly range: ExportRange;
  private readonly findings: Findings;
  /** The missing files that an import would take for deleted keys. */
  private readonly skippedPaths: string[] = [];
  /** The paths of the directories that have been created, as their keys spell them. */
  private readonly directories = new Set<string>();

  /** @throws BulkError if the directory is not empty, or a system error if it cannot be written */
  constructor(root: string, range: ExportRange, findings: Findings) {
    this.root = root;
    this.range = range;
    this.findings = findings;
    mkdirSync(root, { recursive: true, ...PRIVATE_DIRECTORY });
    if (!readdirSync(root).every((name) => isGitDirectory(name) || name === MARKER_FILE))
      throw refusal("usedDirectory", root);
    // Remove any old marker file first, because writing would follow it if it is a symbolic link.
    this.removeMarker();
    this.writeMarker(false);
  }

  /** Writes a key as a file, or records it as skipped. Keys must be added in sorted order. */
  add(entry: KvEntry): void {
    const reason = NOT_PERMANENT[expiryOf(entry)] ?? this.write(entry);
    if (reason === undefined) return;
    this.findings.add(reason, entry.key);
    const rest = entry.key.subarray(this.range.prefix.length);
    if (isPath(rest)) this.skippedPaths.push(rest.toString());
  }

  /** Records the keys that were left out. Marks the export as complete, unless it lacks keys of unknown expiry. */
  finish(): void {
    if (this.findings.has("unknownInTree")) this.writeMarker(false);
    else if (this.range.exclude.length > 0 || this.skippedPaths.length > 0) this.writeMarker(true);
    else this.removeMarker();
  }

  private writeMarker(last: boolean): void {
    const marker = { ...this.range, first: true, last, skipped: this.skippedPaths };
    writeFileSync(`${this.root}/${MARKER_FILE}`, `${markerText(marker)}\n`, PRIVATE_FILE);
  }

  private removeMarker(): void {
    const path = `${this.root}/${MARKER_FILE}`;
    if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) unlinkSync(path);
  }

  /** Writes a key as a file or directory. Returns the reason if the key has to be skipped. */
  private write({ key, value }: KvEntry): Reason | undefined {
    const rest = key.subarray(this.range.prefix.length);
    const isFolder = key.at(-1) === SLASH && value.length === 0;
    if (isFolder && rest.length <= 1) {
      // Only count a folder key that stands for the export's root directory, because that directory already exists.
      this.folders += 1;
      return undefined;
    }
    const path = isFolder ? rest.subarray(0, -1) : rest;
    if (!isPath(path)) return rest[0] === SLASH ? "leadingSlash" : "notAPath";
    const names = path.toString().split("/");
    try {
      for (let depth = 1; depth < names.length; depth++) this.makeDirectory(names.slice(0, depth).join("/"));
      if (isFolder) this.writeFolder(`${this.root}/${path}`);
      else this.writeFile(`${this.root}/${path}`, value);
      return undefined;
    } catch (error) {
      // Skip a key whose name the file system rejects. EEXIST means that two names differ only in case, or that a
      // folder has the name of a file.
      if (["ENAMETOOLONG", "EEXIST", "EILSEQ"].includes(errnoOf(error) ?? "")) return "notAPath";
      throw error;
    }
  }

  private writeFolder(path: string): void {
    mkdirSync(path, PRIVATE_DIRECTORY);
    this.directories.add(path);
    this.folders += 1;
  }

  private writeFile(path: string, value: Buffer): void {
    writeFileSync(path, value, { ...PRIVATE_FILE, flag: "wx" });
    this.files += 1;
  }

  /** @throws EEXIST if the file system takes the name for another one, as when it ignores case */
  private makeDirectory(relativePath: string): void {
    const path = `${this.root}/${relativePath}`;
    if (this.directories.has(path)) return;
    if (existsAsSpelled(path)) {
      unlinkSync(path);
      this.files -= 1;
      this.findings.add("alsoADirectory", Buffer.concat([this.range.prefix, Buffer.from(relativePath)]));
    }
    mkdirSync(path, PRIVATE_DIRECTORY);
    this.directories.add(path);
  }
}

/** Whether a file exists, and has this name on disk too. */
function existsAsSpelled(path: string): boolean {
  return existsSync(path) && basename(realpathSync.native(path)) === basename(path);
}
