/**
 * The command line of `rpcgen-ts`, which either generates code (generate.ts) or compares two versions (compare.ts).
 * Start reading at `buildProgram`.
 */
import { readFileSync, writeSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { Command, CommanderError, Option } from "commander";
import { describeSystemError, isReaderGone } from "../../base/system-error.ts";
import { parseCommandLine } from "../command-line.ts";
import { usageText } from "../usage-text.ts";
import { compare } from "./compare.ts";
import { type RpcgenFlags, toDefines, toImports, toList, toPrefixes, toStrings } from "./flags.ts";
import { generate, OUTPUT_PATHS } from "./generate.ts";
import { rejectHeaderRule } from "./makefile-mistakes.ts";
import { EXIT_FAILED, EXIT_USAGE, FAILED, type RpcgenStreams, stop } from "./outcome.ts";
import { UnreadableFile } from "./source-files.ts";

/** The options that must not be empty, each with its flag for the error message. */
const NONEMPTY_OPTIONS = {
  output: "--output",
  outDir: "--out-dir",
  package: "--package",
  compatibleWith: "--compatible-with",
  importXdr: "--import-xdr",
  importOncrpc: "--import-oncrpc",
} as const;

const STDERR = 2;
/** Matches the error for a flag that only the standard rpcgen has. Its -h, for a header file, prints the help here. */
const STOCK_FLAG = /unknown option '(-[abciKklLmnstTY5][^']*|-S[csm])'/;

const HELP = `
Output:
  By default, the output contains types, codecs, procedures, clients and server code. Without -o or --out-dir,
  it is written to standard output.

Preprocessing:
  Like the standard rpcgen, rpcgen-ts supports #include, #define and #if, and defines RPC_HDR. Use -D for types
  and constants from C headers: -D count_t=u_int, -D 'big=unsigned hyper', -D PATH_MAX=4096.
  With --strict, each extension is an error that shows the standard alternative.

Multiple files:
  Files that are compiled together can use each other's definitions, in any order. Each file becomes a module
  that imports from the others. #include copies definitions into the output, unless you use --import:
    --import other.x=./other.ts   import the definitions of one file, whether or not it is included
    --import '*.x=./*.ts'         import the definitions of every included file
    --import NAME=MODULE          import a type that no .x file defines

Strings:
  By default, strings are JavaScript strings, which preserve bytes that are not UTF-8. To use Uint8Array:
    --string bytes                for all strings
    --string filename=bytes       for the type filename
    --string entry.name=bytes     for one field that is declared directly as a string

Python and Go:
  These targets generate server code only with --server, or with --client --server for both sides. The code
  imports sundial.xdr or sundial.example/kv/xdr, which are in the repository's clients/ directory. Each module
  has its own copy of the types from other files, unless you use --share-types:
    --target python --out-dir app/gen --share-types --package app.gen
    --target go --out-dir gen --share-types --package example.com/app/gen

Changing a file:
  By default, methods omit the prefix that all procedures share, so a new procedure can rename them. Pass
  --method-prefix to keep their names. --compatible-with generates no code, and lists each change as one of:
    break      a peer cannot decode a message, or its procedure is gone
    meaning    the bytes are the same, but a peer misreads them
    addition   safe until the new procedure, value or length is used
    rename     only generated code changes
  -I applies only to the new file. Use --old-include for the old file, and --shared-include for system headers.

Flags of the standard rpcgen:
  -C, -N and -M are ignored, and -h prints this help. For the others, see "The compiler" in docs/reference/libtirpc.md.

Exit status:
  0  success
  1  a .x file has errors, or --check found a difference, or --compatible-with found a break or a changed meaning
  2  usage error, or a file cannot be read, written or compared

Examples:
  rpcgen-ts nfs.x -o src/nfs.ts
  rpcgen-ts nfs.x --target python -o nfs.py
  rpcgen-ts nfs.x --compatible-with released/nfs.x
  rpcgen-ts idl/*.x --compatible-with released/idl --ignore OP_MAX
  rpcgen-ts idl/*.x --out-dir src/gen --hyper number
  rpcgen-ts idl/*.x --out-dir src/gen --hyper number --check
  rpcgen-ts idl/*.x --out-dir src/gen --import '*.x=./*.ts'
  rpcgen-ts -I include -D WITH_LOCKS mount.x --import nfs.x=./nfs.ts -o src/mount.ts
`;

const TARGET = new Option("--target <language>", "language to generate")
  .choices(Object.keys(OUTPUT_PATHS))
  .default("typescript");

const HYPER = new Option("--hyper <type>", "type for 64-bit integers; number rejects inexact values")
  .choices(["bigint", "number"])
  .default("bigint");

const IMPORT_EXTENSION = new Option(
  "--import-extension <ext>",
  "extension in the imports between generated files; ts unless given, js for tsc without rewriteRelativeImportExtensions",
).choices(["ts", "js"]);

const STRING = new Option(
  "--string <type>",
  "type for strings: text or bytes, or NAME=bytes for one type or field; can be repeated",
).argParser(toStrings);

const METHOD_PREFIX = new Option(
  "--method-prefix <prefix>",
  "the prefix of procedure names that methods omit, such as CALC_; can be repeated",
).argParser(toPrefixes);

const COMPATIBLE_WITH = new Option(
  "--compatible-with <old>",
  "list the changes from an older file, or directory of .x files, and fail if they break its peers",
).conflicts(["output", "outDir", "check"]);

const IGNORE = new Option(
  "--ignore <name>",
  "with --compatible-with, accept the changes of a definition or enum member; can be repeated",
).argParser(toList);

const OLD_INCLUDE = new Option(
  "--old-include <dir>",
  "with --compatible-with, like -I for the old file; can be repeated",
).argParser(toList);

const SHARED_INCLUDE = new Option(
  "--shared-include <dir>",
  "with --compatible-with, like -I for unchanged files that both versions use; can be repeated",
).argParser(toList);

const processStreams: RpcgenStreams = {
  readInput: () => buffer(process.stdin),
  writeOutput: (output) => process.stdout.write(output),
  writeError: (output) => process.stderr.write(output),
};

/** Defines the command line of `rpcgen-ts`. Errors are printed, and then thrown as `CommanderError`. */
export function buildProgram(streams: RpcgenStreams = processStreams): Command {
  return new Command("rpcgen-ts")
    .description("Compiles ONC RPC interface files (.x: RFC 4506, RFC 5531) to TypeScript, Python or Go.")
    .argument("<files...>", "the .x files; - is standard input")
    .addOption(TARGET)
    .option("-o, --output <file>", "output file, for a single input file; - is standard output")
    .option("--out-dir <dir>", "write each NAME.x to DIR/NAME.ts, DIR/NAME.py or DIR/NAME/NAME.go")
    .addOption(new Option("--types-only", "generate only types and codecs").conflicts(["client", "server"]))
    .option("--client", "generate clients but no server code")
    .option("--server", "generate server code but no clients")
    .addOption(HYPER)
    .option("--any-buffer", "type opaque data as Uint8Array instead of Uint8Array<ArrayBuffer>")
    .addOption(STRING)
    .addOption(METHOD_PREFIX)
    .addOption(
      new Option(
        "-I, --include <dir>",
        "add a directory to search for included files; can be repeated",
      ).argParser(toList),
    )
    .addOption(
      new Option(
        "-D, --define <name[=value]>",
        "define a macro (the default value is 1); can be repeated",
      ).argParser(toDefines),
    )
    .option("--strict", "reject extensions to RFC 4506 and RFC 5531")
    .addOption(
      new Option(
        "--import <what=module>",
        "import a .x file's definitions, or one type, from a module; can be repeated",
      ).argParser(toImports),
    )
    .addOption(IMPORT_EXTENSION)
    .option("--share-types", "import the types of the other .x files instead of copying them")
    .option("--package <path>", "with --share-types, the Python package or Go import path of --out-dir")
    .option("--check", "fail if the generated files are out of date, without writing them")
    .addOption(COMPATIBLE_WITH)
    .addOption(IGNORE)
    .addOption(OLD_INCLUDE)
    .addOption(SHARED_INCLUDE)
    .option("--json", "with --compatible-with, print the changes as JSON")
    .option("--import-xdr <module>", "module path of the XDR runtime (default: sundial-kv/xdr)")
    .option("--import-oncrpc <module>", "module path of the RPC runtime (default: sundial-kv/oncrpc)")
    .addOption(new Option("-C").hideHelp())
    .addOption(new Option("-N").hideHelp())
    .addOption(new Option("-M").hideHelp())
    .version(packageVersion(), "-V, --version")
    .addHelpText("after", HELP)
    .configureOutput({
      writeOut: streams.writeOutput,
      writeErr: streams.writeError,
      outputError: (message, write) => write(usageError(message)),
    })
    .exitOverride()
    .action(async (files: string[], flags: RpcgenFlags, command: Command) => {
      for (const [option, flag] of Object.entries(NONEMPTY_OPTIONS)) {
        if (flags[option as keyof typeof NONEMPTY_OPTIONS] === "") command.error(`error: ${flag} is empty`);
      }
      try {
        await (flags.compatibleWith === undefined ? generate : compare)(files, flags, command, streams);
      } catch (error) {
        if (!(error instanceof UnreadableFile)) throw error;
        stop(streams, error.message);
      }
    });
}

/** Runs the program. @returns the exit status */
export async function run(args: readonly string[], streams?: RpcgenStreams): Promise<number> {
  if (streams === undefined) endOnOutputErrors();
  const program = buildProgram(streams);
  program.on("beforeHelp", () => rejectHeaderRule(program, args));
  try {
    await parseCommandLine(program, args, ["define", "import", "string"]);
    return 0;
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return error.code === FAILED ? EXIT_FAILED : EXIT_USAGE;
  }
}

const NO_FILE = "error: missing required argument";

/** Formats a usage error, from commander or from `command.error`, as one line. */
function usageError(message: string): string {
  const flag = STOCK_FLAG.exec(message)?.[1];
  if (flag !== undefined)
    return `rpcgen-ts: ${flag} is a flag of the standard rpcgen; for its equivalent, see "The compiler" in docs/reference/libtirpc.md of the package sundial-kv\n`;
  const problem = message.startsWith(NO_FILE) ? "no FILE is given (- is standard input)" : message;
  return `rpcgen-ts: ${usageText({ message: problem }, "rpcgen-ts")}\n`;
}

/**
 * Exits when standard output fails: silently if its reader has gone, and otherwise after a synchronous message on
 * standard error.
 */
function endOnOutputErrors(): void {
  process.stderr.on("error", () => {});
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (isReaderGone(error)) process.exit();
    try {
      writeSync(STDERR, `rpcgen-ts: cannot write to standard output: ${describeSystemError(error)}\n`);
    } catch {
      // Exit without a message if standard error cannot be written either.
    }
    process.exit(EXIT_USAGE);
  });
}

function packageVersion(): string {
  const manifest: unknown = JSON.parse(
    readFileSync(new URL("../../../package.json", import.meta.url), "utf8"),
  );
  const isManifest = typeof manifest === "object" && manifest !== null && "version" in manifest;
  return isManifest ? String(manifest.version) : "unknown";
}
