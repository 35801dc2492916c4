/** The libraries with which a release runs: the versions that it was released with, not those of this checkout. */
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../support/child-programs.ts";

const CACHE = join(ROOT, "node_modules", ".cache", "released");

function npm(cwd: string, ...args: string[]): void {
  execFileSync("npm", [...args, "--ignore-scripts", "--no-audit", "--no-fund"], { cwd, stdio: "pipe" });
}

/**
 * Writes a `package.json` and a lock file that have only the runtime dependencies of a checkout.
 * @param checkout  the release's sources, whose lock file decides the versions
 */
export function recordDependencies(checkout: string, folder: string): void {
  const { dependencies, optionalDependencies } = JSON.parse(
    readFileSync(join(checkout, "package.json"), "utf8"),
  );
  const manifest = { name: "released-dependencies", private: true, dependencies, optionalDependencies };
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
  cpSync(join(checkout, "package-lock.json"), join(folder, "package-lock.json"));
  npm(folder, "install", "--package-lock-only", "--omit-lockfile-registry-resolved");
}

/**
 * Installs what `recordDependencies` wrote, unless it is installed already. The first call needs the npm registry.
 * Concurrent processes each install into a directory of their own, and the first rename wins.
 *
 * @returns the `node_modules` directory
 */
export function installDependencies(folder: string): string {
  const installed = join(CACHE, hash("sha256", readFileSync(join(folder, "package-lock.json"))));
  const modules = join(installed, "node_modules");
  if (existsSync(installed)) return modules;
  mkdirSync(CACHE, { recursive: true });
  const unfinished = mkdtempSync(join(CACHE, "unfinished-"));
  try {
    cpSync(folder, unfinished, { recursive: true });
    npm(unfinished, "ci", "--prefer-offline");
    renameSync(unfinished, installed);
  } catch (error) {
    if (!existsSync(installed)) throw error;
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return modules;
}
