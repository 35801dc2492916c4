/** Python and Go, with the code of `clients/`. `SUNDIAL_PYTHON` names another interpreter. */
import { join } from "node:path";
import { type ProgramOptions, ROOT, run } from "./child-programs.ts";
import { isInstalled } from "./program.ts";
import { scratchDirectory } from "./scratch-directory.ts";

export const PYTHON: string = process.env["SUNDIAL_PYTHON"] ?? "python3";
export const PYTHON_CLIENT: string = join(ROOT, "clients", "python");
export const GO_CLIENT: string = join(ROOT, "clients", "go");

export function lackOfPython(): string | undefined {
  return isInstalled(PYTHON, ["-c", "import sys; assert sys.version_info >= (3, 15)"])
    ? undefined
    : "Python 3.15 or later is missing";
}

export function lackOfPythonTools(): string | undefined {
  return isInstalled(PYTHON, ["-c", "import flit_core, mypy, pip"])
    ? undefined
    : "tools for Python are missing: pip install -r .ci/requirements.txt";
}

export function lackOfPythonPackage(name: string): string | undefined {
  return (
    lackOfPython() ??
    (isInstalled(PYTHON, ["-c", `import importlib.util; assert importlib.util.find_spec("${name}")`])
      ? undefined
      : `${name} is missing: pip install -r .ci/requirements.txt`)
  );
}

export function lackOfGo(): string | undefined {
  return isInstalled("go", ["list", "encoding/json/v2"]) ? undefined : "Go 1.27 or later is missing";
}

export function lackOfGoRaceDetector(): string | undefined {
  return (
    lackOfGo() ??
    (isInstalled("go", ["list", "-race", "runtime/race"])
      ? undefined
      : "Go's race detector needs a C compiler")
  );
}

/** Runs a program that must succeed. @returns what it printed */
export async function succeed(command: readonly string[], options?: ProgramOptions): Promise<string> {
  const { code, stdout, stderr } = await run(command, options);
  if (code !== 0) throw new Error(`${command.join(" ")} ended with ${code}:\n${stdout}${stderr}`);
  return stdout;
}

/** The command that runs a script or module, which may import `sundial`. All runs share one bytecode cache. */
export function pythonCommand(...args: string[]): string[] {
  return withClient(PYTHON_CLIENT, [PYTHON, ...args]);
}

/** Like `pythonCommand`, with the package of another checkout. */
export function pythonOfBuild(root: string, ...args: string[]): string[] {
  return withClient(join(root, "clients", "python"), [PYTHON, ...args]);
}

function withClient(directory: string, command: readonly string[]): string[] {
  const environment = [
    `PYTHONPATH=${directory}`,
    `PYTHONPYCACHEPREFIX=${join(ROOT, "node_modules", ".cache", "python")}`,
    "PYTHONDONTWRITEBYTECODE=",
  ];
  return ["env", ...environment, ...command];
}

/** @param source  a file or a package, in the module of the directory `cwd` */
export async function goCommand(
  source: string,
  cwd: string = GO_CLIENT,
  flags: readonly string[] = [],
): Promise<string[]> {
  const program = join(scratchDirectory(), "program");
  await succeed(["go", "build", "-buildvcs=false", "-ldflags=-s", ...flags, "-o", program, source], { cwd });
  return [program];
}
