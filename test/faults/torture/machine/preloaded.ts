import { execFileSync } from "node:child_process";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";

/** A library that comes between a program and the C library, and what it finds in its environment. */
export interface Preloaded {
  readonly library: string;
  readonly variables: Readonly<Record<string, string>>;
}

/**
 * @param source  in C
 * @returns the library, which is in `directory`
 * @throws Error when there is no gcc
 */
export function buildLibrary(source: URL, directory: string): string {
  const path = fileURLToPath(source);
  const library = join(directory, `${basename(path, ".c")}.so`);
  const flags = ["-std=c23", "-O2", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC"];
  execFileSync("gcc", [...flags, path, "-o", library], { stdio: "pipe" });
  return library;
}

/** A command that runs another one with these libraries; the first one is asked first. */
export function preloading(...all: readonly Preloaded[]): string[] {
  if (all.length === 0) return [];
  const variables = Object.entries(Object.assign({}, ...all.map((one) => one.variables)));
  const libraries = all.map(({ library }) => library).join(":");
  return ["env", `LD_PRELOAD=${libraries}`, ...variables.map(([name, value]) => `${name}=${value}`)];
}
