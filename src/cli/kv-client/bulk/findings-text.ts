/** The text for each finding of a bulk change. */
import { quoteData } from "../../../base/quote-data.ts";
import type { Finding, Findings, Reason } from "../../../kv/bulk/base/findings.ts";
import { KV_KEY_MAX, KV_VALUE_MAX } from "../../../kv/gen/kv.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";

/** The text before the list of keys, and the remedy after it. `%s` stands for the finding's detail. */
const TEXTS: Readonly<Record<Reason, readonly [problem: string, remedy?: string]>> = {
  unmatchedPattern: [
    "--exclude matches no key",
    "correct the pattern, or use --exclude-optional if it need not match",
  ],
  pathPattern: [
    "--exclude starts with the directory's path, so it would not exclude the same keys in export, diff or rollback",
    "write %s instead",
  ],
  sibling: [
    "the prefix does not end with a separator, and the command reaches keys beside it, such as",
    "give the prefix with its separator, or add --raw-prefix to include these keys",
  ],
  joinedName: [
    "the new prefix does not end with a separator, so it would run into the names",
    "end the prefix with a separator such as /, or add --raw-prefix to write these keys",
  ],
  doubledSeparator: [
    "only the new prefix ends with a separator, so keys would have it twice",
    "end the old prefix with the separator too, or add --raw-prefix to write these keys",
  ],
  wouldOverwriteLock: ["the change would overwrite lock keys", "leave them out, or wait for their release"],
  wouldOverwriteLease: [
    "the rollback would overwrite keys that now have a lease",
    "add --replace-expiring, or leave them out with --exclude",
  ],
  replacedPermanently: [
    "permanent values have replaced values that had a lease, which a rollback cannot restore",
    "read the old values with get --at and restore them with put --ttl, or keep the new ones with --exclude",
  ],
  unknownExpiry: [
    "keys may have had a lease, which older servers did not record",
    "add --assume-permanent if they had none",
  ],
  possibleLock: ["keys are either lock keys or numbered keys", "add --assume-no-locks, or use --exclude"],
  unmarkedLock: [
    "expiring keys are either numbered keys or lock keys, which would become permanent data",
    "add --assume-no-locks, or use --exclude",
  ],
  unrecordedExpiry: [
    "the import would create permanent keys whose expiry is unknown, because range and get do not record it",
    "import the output of export, or add --assume-permanent",
  ],
  removesLease: [
    "the import would replace keys that have a lease, and a rollback could not restore their values",
    "delete them first, or keep them with --exclude",
  ],
  targetLosesLease: [
    "targets that have a lease would become permanent, and a rollback could not restore their values",
    "delete them first",
  ],
  targetGainsLease: ["permanent targets would expire with their sources", "delete them first"],
  invalidKey: [`keys would be empty or longer than ${KV_KEY_MAX} bytes`, "rename them, or use --exclude"],
  valueTooLarge: [`values are larger than ${KV_VALUE_MAX} bytes`, "leave them out with --exclude"],
  notAFile: ["the input has symbolic links or special files", "replace them with files, or use --exclude"],
  hiddenFile: [
    "the input has hidden or backup files, which often hold secrets",
    "leave them out with --exclude, or add --with-hidden",
  ],
  trimmedBinary: [
    "--trim-newline would shorten values that are not UTF-8 text",
    "exclude binary files, and import them without that option",
  ],
  cutShort: [
    "the export was cut short, or its first or last line was removed",
    "export again, with --plain if you filter the lines, or add --assume-complete",
  ],
  pipedInput: [
    "--delete-others needs a file or a directory, because a broken pipe looks like a shorter list",
  ],
  configDirectory: ["--format needs a file, but this is a directory"],
  renamedExport: [
    "the keys of the export were renamed, so its range is unknown",
    "give their new prefix with --prefix, or add --whole-store",
  ],
  renamedExclusions: [
    "the keys of the export were renamed, so its --exclude patterns may not match them",
    "import the original export with --strip-prefix and --add-prefix",
  ],
  otherPrefix: [
    "the export covers a different prefix",
    "use --strip-prefix and --add-prefix to rename its keys",
  ],
  wholeStore: [
    "--delete-others would delete keys anywhere in the store",
    "limit it with --prefix, or with --add-prefix for a configuration file, or add --whole-store",
  ],
  outsideExport: [
    "the prefix, patterns or skipped keys that the export recorded leave out keys of the input, so --delete-others would never delete them",
    "export again, or remove the record (.sundial-export for a directory) and use --exclude for the keys that must stay",
  ],
  prefixAsFilter: [
    "the store has skipped keys of the input behind the prefix",
    "--prefix only selects keys of a file; to put the whole file below the prefix, replace --prefix with --add-prefix; to import only that section, give the prefix to both --strip-prefix and --add-prefix instead",
  ],
  otherLevel: [
    "no key would keep its place, and the directory has these keys at another level",
    "correct the directory or the prefix; if the keys should move, first import without --delete-others",
  ],
  missingFiles: [
    "the import would delete keys, but the input has empty directories, as a missing submodule or volume leaves them",
    "supply the files, remove the directories, or add --assume-complete",
  ],
  belowEmptyDirectory: [
    "the store has keys below a directory that is empty in the input",
    "to delete them, remove the directory or add --assume-complete",
  ],
  nowADirectory: [
    "the store has keys with the name of a directory",
    "if they are obsolete, delete them with del; undoing an import does not restore them, so roll back with --to and a revision before the del",
  ],
  valueAndMap: [
    "the file has a map where the store has a value, or the reverse, so the result would be no document",
    "delete these keys first, or add --delete-others",
  ],
  copiesOntoMap: [
    "a name in a document would have both a value and keys below it, because of",
    "delete these keys first, or choose another target",
  ],
  emptyExport: [
    "the selected keys make an empty export",
    "check --prefix and --exclude; an empty export needs a new file, and no --strict",
  ],
  usedDirectory: [
    "the directory is not empty",
    "use an empty directory, so that no files of deleted keys remain",
  ],

  changed: ["skipped keys that another client changed while the command ran"],
  overlapped: [
    "another client changed keys just before the transaction (run the command again to reset them)",
  ],
  tooLarge: ["skipped keys that exceed a limit of the server (%s)"],
  notAPath: ["skipped keys that are not valid file paths"],
  leadingSlash: ["skipped keys whose path would start with a slash (end --prefix with that slash)"],
  alsoADirectory: ["skipped keys that have the name of a directory"],
  unknownInTree: ["skipped keys whose expiry is unknown (an export to a file includes them)"],

  lock: ["skipped lock keys"],
  excluded: ["skipped keys that match --exclude"],
  hadLease: ["skipped keys that had a lease, so that they do not become permanent"],
  hasLease: ["skipped keys that have a lease"],
  wouldDeleteLease: ["did not delete keys that have a lease"],
  expiringInput: ["skipped keys that had a lease (--with-expiring imports them as permanent keys)"],
  expiringInDocument: ["skipped keys that have a lease (--with-expiring includes them)"],
  outsidePrefix: ["skipped keys outside --prefix (to prepend a prefix, use --add-prefix)"],
  notStripped: ["skipped keys outside --strip-prefix"],
  gatewayRecord: ["skipped the internal keys of gateways to etcd"],
  notCovered: ["did not delete keys that the input could not contain"],
  newerThanInput: ["did not delete keys that another client changed during the import"],
  consulFlags: ["importing without their Consul flags"],

  numberWithNewline: [
    "the input has numbers that end with a newline, which incr rejects (--trim-newline removes it)",
  ],
  unquotedAsString: [
    "exported as strings the values whose type in YAML depends on the reader, such as no or 0644",
  ],
  emptyDirectory: ["the input has empty directories, which become no keys"],
  besideMap: ["a name gets both a value and keys below it, which no document can have, because of"],
  writesMarkedKey: [
    "lines of the export were removed; if a text filter matched its marks, it kept these keys by mistake (export --plain has no marks)",
  ],
  rangeOfExport: ["--delete-others is limited to the range of the export"],
  exportOfWholeStore: ["--delete-others applies to the whole store, which is the range of the export"],
  newLease: [
    "each expiring target gets a new lease for the remaining time; renewing the source's lease does not extend it",
  ],
  partialUndo: ["this is a partial undo: the revision also changed keys outside the selection (%s in all)"],
  possiblyPartialUndo: ["only the selected keys are undone; the revision may also have changed other keys"],
  startCompacted: [
    "the starting revision has been compacted, so keys that another client deleted since then may be created again",
  ],
  overlapUnchecked: ["warning: could not check whether another client changed the other keys meanwhile: %s"],
};

export function keysText(count: number): string {
  return count === 1 ? "1 key" : `${count} keys`;
}

export function findingText(finding: Finding, isHex: boolean): string {
  const { reason, subjects, detail = "" } = finding;
  const [problem, remedy] = TEXTS[reason].map((text) => text?.replace("%s", () => detail));
  const list = subjects.length === 0 ? "" : `: ${subjectsText(finding, isHex)}`;
  return `${problem}${list}${remedy === undefined ? "" : `; ${remedy}`}`;
}

export function subjectsText({ count, subjects }: Finding, isHex: boolean): string {
  const names = subjects.map((subject) =>
    typeof subject === "string" ? quoteData(Buffer.from(subject), false) : quoteData(subject, isHex),
  );
  return `${names.join(", ")}${count > names.length ? ` and ${count - names.length} more` : ""}`;
}

/** Prints a note for each finding. */
export async function printFindings(
  { note, options }: CommandContext,
  findings: readonly Finding[],
): Promise<void> {
  for (const finding of findings) await note(findingText(finding, options.hex));
}

/** @throws CommandFailure INCOMPLETE if a key was skipped that the command should have handled */
export function requireComplete(findings: Findings): void {
  const failures = findings.total("failed");
  if (failures === 0) return;
  throw new CommandFailure(
    ExitCode.INCOMPLETE,
    `the result is incomplete: ${keysText(failures)} could not be processed; see above`,
  );
}
