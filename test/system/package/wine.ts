/** Windows programs under Wine. The first use fills `~/.cache/sundial/windows` with micromamba. */
import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { type ProgramOptions, run, start } from "../../support/child-programs.ts";
import { outputOf } from "../../support/installed-package.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const CACHE = join(homedir(), ".cache/sundial/windows");
const PROGRAMS = join(CACHE, "programs");
const WINE = { WINEPREFIX: join(CACHE, "prefix"), WINEDEBUG: "-all" };

export const NODE: string = join(PROGRAMS, "node.exe");

export interface WindowsProgram {
  /** The ID of the Linux process in which the program runs. */
  readonly pid: number;
  readonly exitCode: Promise<number | null>;
  /** Returns the standard output and standard error so far. */
  output(): string;
}

export async function prepareWine(): Promise<void> {
  if (!existsSync(NODE)) {
    const create = ["micromamba", "create", "--yes", "--platform=win-64", `--prefix=${PROGRAMS}`];
    const packages = ["--channel=conda-forge", "nodejs", "python"];
    await outputOf([...create, ...packages], { env: { CONDA_OVERRIDE_WIN: "10" } });
  }
  // Node.js refuses to start on the older version of Windows that Wine reports by default.
  await startWindows(["winecfg", "-v", "win10"]).exitCode;
}

/** Ends all programs that run in this file's own Wine prefix. */
export async function stopWine(): Promise<void> {
  await run(["wineserver", "--kill"], { env: WINE });
}

/** Starts a program with its output in a file, because Node.js under Wine cannot write to a Unix pipe. */
export function startWindows(command: readonly string[], options: ProgramOptions = {}): WindowsProgram {
  const directory = scratchDirectory();
  const file = join(directory, "output");
  const env = { ...WINE, WINEPATH: PROGRAMS, NODE_EXTRA_CA_CERTS: "", ...options.env };
  const { pid, ended } = start(["sh", "-c", 'exec wine "$@" >"$0" 2>&1', file, ...command], {
    ...options,
    env,
  });
  const output = (): string => (existsSync(file) ? readFileSync(file, "utf8").replaceAll("\r\n", "\n") : "");
  return { pid, exitCode: ended.then(({ code }) => code), output };
}

/** Runs a program that must succeed, and returns its output. */
export async function windowsOutputOf(command: readonly string[], options?: ProgramOptions): Promise<string> {
  const { exitCode, output } = startWindows(command, options);
  if ((await exitCode) !== 0) throw new Error(`${command.join(" ")} failed:\n${output()}`);
  return output();
}
