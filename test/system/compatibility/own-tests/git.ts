import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { ROOT } from "../../../support/child-programs.ts";

/** Writes some files and folders of a commit into a directory. */
export function extract(commit: string, paths: readonly string[], into: string): void {
  mkdirSync(into, { recursive: true });
  const archive = execFileSync("git", ["archive", commit, ...paths], { cwd: ROOT, maxBuffer: 2 ** 30 });
  execFileSync("tar", ["-x", "-C", into], { input: archive });
}

/** Lists the files below some paths that have been modified, moved or deleted since a commit. */
export function alteredSince(commit: string, paths: readonly string[]): string[] {
  const args = ["diff", "--name-only", "--no-renames", "--diff-filter=MD", commit, "--", ...paths];
  return execFileSync("git", args, { cwd: ROOT, encoding: "utf8" }).split("\n").filter(Boolean);
}
