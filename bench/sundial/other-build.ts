import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { runProgram } from "../harness/run-program.ts";
import { ROOT } from "../harness/workers.ts";
import type { Workspace } from "../harness/workspace.ts";

const CACHE = join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "sundial", "builds");
const RELEASES = join(ROOT, "test", "system", "released", "releases.json");

export interface OtherBuild {
  /** The version, revision or directory, as it was typed. */
  readonly name: string;
  readonly root: string;
}

/**
 * Returns the directory of another build of Sundial.
 * @param name  a directory that has `bin/` and `dist/`, or a released version or git revision, which is built once and then cached
 */
export async function otherBuild(workspace: Workspace, name: string): Promise<string> {
  if (existsSync(join(name, "dist"))) return resolve(name);
  const git = (...args: string[]): Promise<string> => runProgram(workspace, "git", args, { cwd: ROOT });
  const releases: Record<string, string> = JSON.parse(readFileSync(RELEASES, "utf8"));
  const commit = await git("rev-parse", "--verify", `${releases[name] ?? name}^{commit}`).catch(
    (cause: unknown) => {
      throw new Error(`"${name}" is not a release, a git revision or a directory with a build in dist/`, {
        cause,
      });
    },
  );
  const directory = join(CACHE, commit.trim());
  if (existsSync(directory)) return directory;
  console.error(`... building ${name} in ${directory}`);
  const unfinished = `${directory}.unfinished`;
  const archive = join(workspace.directory, "source.tar");
  rmSync(unfinished, { recursive: true, force: true });
  mkdirSync(unfinished, { recursive: true });
  await git("archive", `--output=${archive}`, commit.trim());
  await runProgram(workspace, "tar", ["-xf", archive], { cwd: unfinished });
  await runProgram(workspace, "npm", ["ci", "--no-audit", "--no-fund"], { cwd: unfinished });
  renameSync(unfinished, directory);
  return directory;
}
