import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { ROOT } from "../../../support/child-programs.ts";

/** Writes some files and folders of a commit into a directory. */
export function extract(commit: string, paths: readonly string[], into: string): void {
  mkdirSync(into, { recursive: true });
  const archive = execFileSync("git", ["archive", commit, ...paths], { cwd: ROOT, maxBuffer: 2 ** 30 });
  execFileSync("tar", ["-x", "-C", into], { input: archive });
}

/** Maps the earlier path of each altered file to its path today, or to undefined if it was deleted. */
export type AlteredFiles = Map<string, string | undefined>;

/** Lists the files below some paths that have been modified, moved or deleted since a commit. */
export function alteredSince(commit: string, paths: readonly string[]): AlteredFiles {
  // `-l0` lifts the limit on the number of files among which git looks for moves.
  const args = [
    "diff",
    "--name-status",
    "--find-renames",
    "-l0",
    "--diff-filter=MDR",
    commit,
    "--",
    ...paths,
  ];
  const lines = execFileSync("git", args, { cwd: ROOT, encoding: "utf8" }).split("\n").filter(Boolean);
  return new Map(
    lines.map((line) => {
      const [status, earlier, today = earlier] = line.split("\t");
      return [earlier!, status === "D" ? undefined : today];
    }),
  );
}
