/** Reads `.x` files, runs the compiler in `src/rpcgen`, and writes or checks the generated code. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { Command } from "commander";
import { describeSystemError } from "../../base/system-error.ts";
import {
  type Compilation,
  compileModules,
  pythonModuleName,
  RpcgenError,
  type Source,
} from "../../rpcgen/index.ts";
import { Failures } from "./failures.ts";
import { compileOptions, type RpcgenFlags } from "./flags.ts";
import { languageWarning } from "./makefile-mistakes.ts";
import { fail, type RpcgenStreams, stop, warn } from "./outcome.ts";
import { fileAt, SourceFiles, STANDARD_INPUT } from "./source-files.ts";

/** One `.x` file and the path of its generated code. An undefined `output` means standard output. */
interface Job {
  readonly input: string;
  readonly output: string | undefined;
}

/** A file that has been compiled. */
interface Compiled extends Compilation {
  readonly job: Job;
}

const STANDARD_OUTPUT = "-";

/** The standard modules that Python loads for generated code and its runtime. */
const PYTHON_MODULES = (
  "abc annotationlib ast atexit base64 binascii bisect builtins codecs codeop collections concurrent " +
  "contextlib copyreg dataclasses dis encodings enum errno fcntl functools genericpath grp importlib " +
  "inspect io ipaddress itertools keyword linecache logging marshal math mmap ntpath opcode operator os" +
  " pathlib posix posixpath pwd random re reprlib resource select selectors signal socket ssl stat " +
  "string struct sys textwrap threading time token tokenize traceback types typing warnings weakref " +
  "zipimport"
).split(" ");

/** Where the code of NAME.x goes in `--out-dir`. */
export const OUTPUT_PATHS: Readonly<Record<RpcgenFlags["target"], (name: string) => string>> = {
  typescript: (name) => `${name}.ts`,
  python: (name) => `${pythonModuleName(name)}.py`,
  // Avoid underscores, because Go builds skip files such as `_a.go`, `a_test.go` and `a_windows.go`.
  go: (name) => join(name, `${name.replaceAll("_", "-")}.go`),
};

export async function generate(
  files: readonly string[],
  flags: RpcgenFlags,
  command: Command,
  streams: RpcgenStreams,
): Promise<void> {
  if (flags.json === true) command.error("error: --json needs --compatible-with");
  if (flags.ignore !== undefined) command.error("error: --ignore needs --compatible-with");
  if (flags.oldInclude !== undefined) command.error("error: --old-include needs --compatible-with");
  if (flags.sharedInclude !== undefined) command.error("error: --shared-include needs --compatible-with");
  const jobs = jobsOf(files, flags, command);
  for (const { output } of jobs) refuseToOverwrite(files, output, command);
  if (flags.output !== undefined) requireDirectory(flags.output, streams);
  const sources = new SourceFiles(streams.readInput);
  const failures = new Failures();
  const compiled = await compileAll(jobs, sources, flags, failures);
  const written = flags.check === true ? [] : jobs;
  for (const { output } of written) refuseToOverwrite(sources.included, output, command);
  for (const one of compiled) deliver(one, flags, streams, failures);
  for (const line of uselessImports(compiled, flags)) warn(streams, line);
  warn(streams, languageWarning(flags));
  if (!failures.isEmpty) fail(streams, failures.toString());
}

function jobsOf(files: readonly string[], flags: RpcgenFlags, command: Command): Job[] {
  const { output, outDir, check, target } = flags;
  const [first, ...others] = files;
  if (target !== "typescript" && flags.hyper === "number")
    command.error(`error: --hyper is for TypeScript, not for --target ${target}`);
  if (target !== "typescript" && flags.anyBuffer)
    command.error(`error: --any-buffer is for TypeScript, not for --target ${target}`);
  if (target !== "typescript" && flags.importExtension !== undefined)
    command.error(`error: --import-extension is for TypeScript, not for --target ${target}`);
  checkPackage(flags, command);
  checkTopLevelModules(files, flags, command);
  if (output !== undefined && outDir !== undefined)
    command.error("error: --output and --out-dir cannot be used together");
  if (check === true && (output ?? STANDARD_OUTPUT) === STANDARD_OUTPUT && outDir === undefined) {
    command.error("error: --check needs --output or --out-dir to locate the generated files");
  }
  if (outDir !== undefined) {
    if (files.includes(STANDARD_INPUT))
      command.error("error: standard input has no name for --out-dir: use -o");
    const jobs = files.map((input) => ({
      input,
      output: join(outDir, OUTPUT_PATHS[target](basename(input, ".x"))),
    }));
    const twice = jobs.find((job, index) => jobs.findIndex((other) => other.output === job.output) !== index);
    if (twice !== undefined) command.error(`error: two files would be written to ${twice.output}`);
    return jobs;
  }
  if (first === undefined || others.length > 0) command.error("error: several files need --out-dir");
  return [{ input: first, output: output === STANDARD_OUTPUT ? undefined : output }];
}

function checkPackage({ package: path, shareTypes, target, outDir }: RpcgenFlags, command: Command): void {
  if (path === undefined) {
    if (shareTypes && target === "go" && outDir !== undefined)
      command.error(`error: --share-types needs --package with the Go import path of ${outDir}`);
    return;
  }
  if (!shareTypes || target === "typescript")
    command.error("error: --package needs --share-types, and --target python or go");
  if (target === "python" && !/^(\.|\p{XIDC}+(\.\p{XIDC}+)*)$/u.test(path))
    command.error(`error: --package must be a Python package such as app.gen, or "."; got ${path}`);
  if (target === "go" && !/^\w[\w.~/+-]*$/.test(path))
    command.error(`error: --package must be a Go import path such as example.com/app/gen; got ${path}`);
}

/** Shared Python modules without a package import each other by their bare names, which must therefore be free. */
function checkTopLevelModules(files: readonly string[], flags: RpcgenFlags, command: Command): void {
  if (
    flags.target !== "python" ||
    !flags.shareTypes ||
    flags.package !== undefined ||
    flags.outDir === undefined
  )
    return;
  for (const file of files) {
    const name = pythonModuleName(basename(file, ".x"));
    if (PYTHON_MODULES.includes(name))
      command.error(
        `error: the module of ${file} would clash with Python's standard module ${name}; ` +
          "generate into a package and name it with --package, or rename the file",
      );
  }
}

/** Fails if `output` is one of the source files, which writing would destroy. Call it before writing anything. */
function refuseToOverwrite(files: readonly string[], output: string | undefined, command: Command): void {
  if (output === undefined) return;
  const target = fileAt(output);
  const source = files.find((file) => target !== undefined && fileAt(file) === target);
  if (source === undefined) return;
  const same = source === output ? "" : `, which is ${source}`;
  command.error(`error: the code would overwrite its source: ${output}${same}`);
}

/** Compiles all files together, since they may use each other's definitions. Errors are added to `failures`. */
async function compileAll(
  jobs: readonly Job[],
  files: SourceFiles,
  flags: RpcgenFlags,
  failures: Failures,
): Promise<Compiled[]> {
  const sources: Source[] = [];
  for (const { input } of jobs) sources.push(await files.source(input));
  const options = { ...compileOptions(flags), readFile: (path: string) => files.include(path) };
  return compileModules(sources, options).flatMap((result, index) => {
    if (!(result instanceof RpcgenError)) return { job: jobs[index]!, ...result };
    failures.addErrors(result);
    return [];
  });
}

/** Returns a warning for each unused `--import` whose file does not exist, which is probably a typo. */
function uselessImports(
  compiled: readonly Compiled[],
  { import: imports = {}, include = [] }: RpcgenFlags,
): string[] {
  const directories = [...compiled.map(({ job }) => dirname(job.input)), ...include, "."];
  const isUsed = (what: string): boolean => compiled.some(({ importsUsed }) => importsUsed.has(what));
  const isFile = (what: string): boolean => /[./]/.test(what) && !what.includes("*");
  const isThere = (what: string): boolean =>
    directories.some((directory) => existsSync(join(directory, what)));
  return Object.entries(imports)
    .filter(([what]) => isFile(what) && !isUsed(what) && !isThere(what))
    .map(([what, module]) => `--import ${what}=${module} has no effect: cannot find ${what}`);
}

/** Writes the generated code, or with `--check` compares it with the existing file. */
function deliver(
  { job, code }: Compiled,
  { check }: RpcgenFlags,
  streams: RpcgenStreams,
  failures: Failures,
): void {
  const { input, output } = job;
  if (output === undefined) {
    streams.writeOutput(code);
  } else if (check !== true) {
    write(output, code, streams);
  } else {
    const present = readIfThere(output);
    if (present === undefined) failures.add(`${output} does not exist: run without --check to write it`);
    else if (present !== code) failures.add(`${output} is out of date: regenerate it from ${input}`);
  }
}

/** Fails if the directory of `--output` does not exist. That is probably a typo, so it is not created. */
function requireDirectory(output: string, streams: RpcgenStreams): void {
  const directory = dirname(output);
  if (!existsSync(directory)) stop(streams, `cannot write ${output}: there is no directory ${directory}`);
}

/** Replaces only generated files, never what a person has written. */
function write(output: string, code: string, streams: RpcgenStreams): void {
  const before = fileAt(output) === undefined ? undefined : readIfThere(output);
  if (before !== undefined && before !== "" && !/(Generated|Code generated) by rpcgen-ts/.test(before))
    stop(
      streams,
      `${output} exists and was not generated by rpcgen-ts: remove it, or name another file with -o`,
    );
  try {
    mkdirSync(dirname(output), { recursive: true });
    writeFileSync(output, code);
  } catch (error) {
    stop(streams, `cannot write ${output}: ${describeSystemError(error)}`);
  }
}

function readIfThere(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}
