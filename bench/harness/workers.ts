import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { runProgram } from "./run-program.ts";
import type { Workspace } from "./workspace.ts";

export const ROOT: string = join(dirname(fileURLToPath(import.meta.url)), "..", "..");

/** Below node_modules, because compiled code looks for its packages in the directories above it. */
const BUILD_DIRECTORY = join(ROOT, "node_modules", ".cache", "sundial-bench");
/** The compiler, to be run with Node. */
export const TSC: string = join(ROOT, "node_modules", "typescript", "bin", "tsc");

let built: Promise<void> | undefined;

/**
 * Compiles what is measured, once a run, the way the package is compiled for publication.
 */
export function buildWorkers(workspace: Workspace): Promise<void> {
  built ??= build(workspace);
  return built;
}

async function build(workspace: Workspace): Promise<void> {
  mkdirSync(BUILD_DIRECTORY, { recursive: true });
  writeFileSync(join(BUILD_DIRECTORY, "package.json"), '{ "type": "module" }\n');
  await runProgram(workspace, process.execPath, [TSC, "-p", join(ROOT, "bench", "tsconfig.json")]);
}

/**
 * Compiles a peer that has its own `package.json`, and lets the compiled code find that peer's packages.
 * @param folder  relative to the root of the repository
 */
export async function buildPeer(workspace: Workspace, folder: string): Promise<void> {
  await runProgram(workspace, process.execPath, [TSC, "-p", join(ROOT, folder)]);
  const link = join(BUILD_DIRECTORY, folder, "node_modules");
  rmSync(link, { force: true });
  symlinkSync(join(ROOT, folder, "node_modules"), link);
}

/** Returns the compiled file of a program, given its path in bench/ without the extension. */
export function compiledPath(program: string): string {
  return join(BUILD_DIRECTORY, "bench", `${program}.js`);
}

/** The arguments with which Node runs a program of bench/workers. */
export function workerArgs(name: string, args: readonly string[]): string[] {
  return [compiledPath(`workers/${name}`), ...args];
}
