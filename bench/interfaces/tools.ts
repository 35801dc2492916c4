/** Builds and installs the programs of the part. */
import { join } from "node:path";
import { packCurrentBuild } from "../../tools/package/packed-file.ts";
import { buildGo } from "../harness/go-program.ts";
import { runProgram } from "../harness/run-program.ts";
import { ROOT } from "../harness/workers.ts";
import type { Workspace } from "../harness/workspace.ts";

export const PROGRAMS: string = join(ROOT, "bench", "interfaces", "programs");
const VENV = join(ROOT, "node_modules", ".cache", "sundial-bench-python");
const VENV_PYTHON = join(VENV, "bin", "python");

/** A program and its arguments. */
export type Command = readonly [program: string, ...args: string[]];

export function run(workspace: Workspace, [program, ...args]: Command): Promise<string> {
  return runProgram(workspace, program, args);
}

/** Returns the path of the program in `programs/go`. */
export async function buildGoClient(workspace: Workspace): Promise<string> {
  const program = join(workspace.directory, "interfaces.exe");
  await buildGo(workspace, program, { module: join(PROGRAMS, "go") });
  return program;
}

/** Installs the pinned packages into a virtual environment, and returns their versions and Python's. */
export async function preparePython(workspace: Workspace, python: string): Promise<string> {
  await run(workspace, [python, "-m", "venv", VENV]);
  await run(workspace, [VENV_PYTHON, "-m", "pip", "install", "-r", join(PROGRAMS, "requirements.txt")]);
  const packages = await run(workspace, [VENV_PYTHON, "-m", "pip", "freeze"]);
  const version = await run(workspace, [VENV_PYTHON, "-V"]);
  return [version.trim(), ...packages.match(/^(aetcd|grpcio)==.*/gm)!].join(", ").replaceAll("==", " ");
}

/** Returns the command that runs a Python program with this checkout's client. It needs `preparePython`. */
export function pythonProgram(file: string, ...args: string[]): Command {
  const path = `PYTHONPATH=${join(ROOT, "clients", "python")}`;
  const cache = `pycache_prefix=${join(VENV, "bytecode")}`;
  return ["env", path, VENV_PYTHON, "-X", cache, join(PROGRAMS, file), ...args];
}

/** Installs this checkout's npm package into a new project, and returns the path of its `kv_client`. */
export async function installPackage(workspace: Workspace): Promise<string> {
  const project = workspace.subdirectory("project");
  const file = packCurrentBuild(project);
  const install = ["install", "--prefer-offline", "--no-audit", "--no-fund", `--prefix=${project}`];
  await runProgram(workspace, "npm", [...install, file], { cwd: project });
  return join(project, "node_modules", ".bin", "kv_client");
}
