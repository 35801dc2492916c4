/** The current build, packed and installed with npm outside the checkout. Installing needs a registry. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { packCurrentBuild } from "../../tools/package/packed-file.ts";
import { type ProgramOptions, run } from "./child-programs.ts";
import { scratchDirectory } from "./scratch-directory.ts";

let packed: string | undefined;

/** Returns the path of the packed file, which is made once per process. */
export function packedFile(): string {
  packed ??= packCurrentBuild(scratchDirectory());
  return packed;
}

/** Runs a program that must succeed, and returns its standard output. */
export async function outputOf(command: readonly string[], options?: ProgramOptions): Promise<string> {
  const { code, stdout, stderr } = await run(command, options);
  assert.is(code, 0, `${command.join(" ")} failed:\n${stdout}${stderr}`);
  return stdout;
}

/** Runs `npm install` with these arguments in a new project, and returns the project's directory. */
export async function npmInstall(
  args: readonly string[],
  cwd: string = scratchDirectory(),
  manifest: object = {},
): Promise<string> {
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ private: true, ...manifest }));
  // npm run adds the checkout's compiler to the PATH, where a user would not have it.
  const PATH = process.env["PATH"]!.split(":")
    .filter((path) => !path.endsWith("node_modules/.bin"))
    .join(":");
  await outputOf(["npm", "install", "--prefer-offline", "--no-audit", "--no-fund", ...args], {
    cwd,
    env: { PATH },
  });
  return cwd;
}

/** Creates a project that has installed the packed file, and returns its directory. */
export function installedProject(extraPackages: readonly string[] = []): Promise<string> {
  return npmInstall([packedFile(), ...extraPackages]);
}
