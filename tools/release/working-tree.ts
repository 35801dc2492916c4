/** The packages are made from the working tree, so it must contain nothing but the commit, the new version and the repository's URL. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { withoutRepository } from "./repository.ts";
import { VERSIONED_FILES, withVersion } from "./version.ts";

export const CHANGELOG = "CHANGELOG.md";

/** The folders that the release deletes and builds again. */
export const BUILT_FOLDERS: readonly string[] = ["dist", "man", "release"];

function git(root: string, ...args: string[]): string {
  return execFileSync("git", args, { cwd: root, encoding: "utf8", maxBuffer: 64 << 20 });
}

function pathsFrom(root: string, command: string, ...args: string[]): string[] {
  return git(root, command, "-z", ...args)
    .split("\0")
    .slice(0, -1);
}

/** The version of the last commit. An earlier attempt at a release may have changed that of the working tree. */
export function committedVersion(root: string): string {
  return JSON.parse(git(root, "show", "HEAD:package.json")).version;
}

/** @throws Error if the version is tagged, and the tag is on another commit */
export function requireUntagged(root: string, version: string): void {
  const tag = `v${version}`;
  if (git(root, "tag", "--list", tag) !== git(root, "tag", "--list", tag, "--points-at", "HEAD"))
    throw new Error(`another commit is already tagged as ${tag}; choose a higher version`);
}

function differsOnlyInMetadata(root: string, path: string): boolean {
  if (!VERSIONED_FILES.includes(path)) return false;
  const current = withVersion(path, readFileSync(join(root, path), "utf8"), committedVersion(root));
  return withoutRepository(path, current) === withoutRepository(path, git(root, "show", `HEAD:${path}`));
}

/**
 * @param packed  the `files` of package.json. Even files that git ignores would be packed if they match.
 * @throws Error if anything but the changelog, the version and the repository's URL differs from the last commit
 */
export function requireCommitted(root: string, packed: readonly string[]): void {
  const changed = pathsFrom(root, "diff", "--name-only", "HEAD").filter(
    (path) => path !== CHANGELOG && !differsOnlyInMetadata(root, path),
  );
  const pathspecs = packed
    .filter((pattern) => !BUILT_FOLDERS.includes(pattern.split("/")[0]!))
    .map((pattern) => `:(glob)${pattern}`);
  const stray = new Set([
    ...pathsFrom(root, "ls-files", "--others", "--exclude-standard"),
    ...pathsFrom(root, "ls-files", "--others", "--", ...pathspecs),
  ]);
  const paths = [...changed, ...stray];
  if (paths.length > 0) throw new Error(`commit or remove these files first:\n${paths.join("\n")}`);
}
