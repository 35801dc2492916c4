import { existsSync, mkdirSync, renameSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { runProgram } from "./run-program.ts";
import { findTool } from "./tool.ts";
import type { Workspace } from "./workspace.ts";

const CACHE = join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "sundial");

export interface GoBuild {
  /** The directory with `go.mod`. */
  readonly module: string;
  /** The main package. Default: the module's root. */
  readonly main?: string;
  /** Whether Go may add the dependencies that `go.mod` does not list. */
  readonly mayResolve?: boolean;
}

/** @throws Error with the compiler's output */
export async function buildGo(
  workspace: Workspace,
  output: string,
  { module, main = ".", mayResolve }: GoBuild,
): Promise<void> {
  const args = ["build", mayResolve ? "-mod=mod" : "-mod=readonly", "-buildvcs=false", "-o", output, main];
  await runProgram(workspace, findTool("go") ?? "go", args, { cwd: module });
}

/**
 * Returns the path of a program in the user's cache, and builds the program if it is not there.
 * @param name  its path in the cache, which must include the version
 */
export async function cachedProgram(name: string, build: (output: string) => Promise<void>): Promise<string> {
  const program = join(CACHE, name);
  if (existsSync(program)) return program;
  const unfinished = `${program}.${process.pid}`;
  mkdirSync(dirname(program), { recursive: true });
  await build(unfinished);
  renameSync(unfinished, program);
  return program;
}
