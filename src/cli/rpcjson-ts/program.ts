/**
 * The `rpcjson-ts` program, which converts between XDR and JSON and calls the procedures of any `.x` file. Start
 * reading at `buildProgram`, and continue with `actions.ts`.
 */
import { writeSync } from "node:fs";
import { Command, CommanderError, Option } from "commander";
import { describeSystemError, isReaderGone } from "../../base/system-error.ts";
import { TIMER_MAX_MS } from "../../base/timer-delay.ts";
import { SOFTWARE } from "../../base/version.ts";
import { DEPTH_MAX } from "../../json/containers.ts";
import { SchemaError } from "../../json/index.ts";
import { GssError, RpcAddressError, RpcError, RpcTlsOptionsError } from "../../oncrpc/index.ts";
import { RpcgenError } from "../../rpcgen/index.ts";
import { XdrError } from "../../xdr/index.ts";
import { DEFAULT_DEPTH_LIMIT } from "../../xdr/reader.ts";
import { integerParser, parseCommandLine } from "../command-line.ts";
import { Failures } from "../rpcgen-ts/failures.ts";
import { toDefines, toList } from "../rpcgen-ts/flags.ts";
import { UnreadableFile } from "../rpcgen-ts/source-files.ts";
import { usageText } from "../usage-text.ts";
import { call, decode, encode, list, template } from "./actions.ts";
import { PROTECTIONS } from "./connect.ts";
import { Exit, Failure } from "./failure.ts";

const NAME = "rpcjson-ts";
const STDERR = 2;
const TYPE = "a type, a PROCEDURE for its arguments, or PROCEDURE.result";

const HELP = `
In JSON, enums are names, 64-bit numbers are in quotes, opaque data is hex or {"text": "…"}, and a linked list is an array.

Exit codes:
  0  success
  1  the data or the .x file is invalid
  2  usage error, or a file cannot be read
  3  a call failed

Examples:
  rpcjson-ts list mount.x
  rpcjson-ts call mount.x MOUNTPROC_EXPORT nfs.example
  rpcjson-ts call mount.x MOUNTPROC_MNT nfs.example '"/srv"' --auth sys --reserved-port
  rpcjson-ts template nfs.x NFSPROC3_LOOKUP > args.json
  rpcjson-ts decode nfs.x fattr3 attributes.bin
  rpcjson-ts encode nfs.x fattr3 attributes.json --format base64`;

/** Replacements that turn the library's option names in error messages into this program's flags. */
const FLAGS: readonly (readonly [RegExp, string])[] = [
  [/the option xdr: \{ \w+: true \}/, "--lenient"],
  [/another credential, TLS, (.*)\(reservedPort\)/, "--auth, --tls, $1(--reserved-port)"],
  [/the option (ca|cert|key)\b/, "--$1"],
  [/recordLimitBytes/, "--limit-mib"],
  [/depthLimit/, "--depth-limit"],
];

/** Replaces the compiler's advice to use `--import`, a flag that this program does not have. */
function withoutImportFlag(message: string): string {
  return message
    .replace(/choose one with --import \S+/g, "pass only one of these files")
    .replaceAll("--import NAME=MODULE", "--with FILE.x")
    .replace(/--import (\S+\.x)=\S+/g, "--with $1");
}

function buildProgram(): Command {
  const program = new Command(NAME)
    .description("Converts between XDR and JSON, and calls procedures, using any .x file.")
    .version(SOFTWARE, "-V, --version")
    .addHelpText("after", HELP)
    .configureOutput({ outputError: () => {} })
    .exitOverride();
  const command = (name: string, description: string): Command =>
    program
      .command(name)
      .description(description)
      .argument("<file.x>", "the interface file")
      .option("--with <file.x>", "load definitions from another .x file; can be repeated", toList)
      .option("-I, --include <dir>", "add a directory to search for included files; can be repeated", toList)
      .option(
        "-D, --define <name[=value]>",
        "define a macro, or a type or constant from a C header; can be repeated",
        toDefines,
      );
  const limited = (one: Command): Command =>
    one.option("--limit-mib <number>", "maximum size of one value, in MiB", integerParser(1, 1024), 64);
  const converting = (one: Command): Command =>
    limited(one)
      .argument("<type>", TYPE)
      .argument("[input]", "a file with any number of values; - is standard input", "-")
      .addOption(
        new Option("--format <form>", "format of the XDR data")
          .choices(["binary", "hex", "base64"])
          .default("binary"),
      )
      .option("--records", "frame each value with RPC record marking, as over TCP");
  const showing = (one: Command): Command =>
    one
      .option("--text", 'print readable opaque data as {"text": "…"}')
      .option(
        "--depth-limit <number>",
        "maximum nesting of recursive types",
        integerParser(1, DEPTH_MAX),
        DEFAULT_DEPTH_LIMIT,
      )
      .option("--pretty", "indent the JSON (the default on a terminal) instead of one value per line")
      .option("--lenient", "accept unknown enum values, nonzero padding and trailing bytes in a record");
  command("list", "list programs, procedures and types").action(list);
  command("template", "print a JSON template to fill in").argument("<type>", TYPE).action(template);
  showing(converting(command("decode", "convert XDR to JSON"))).action(decode);
  converting(command("encode", "convert JSON to XDR")).action(encode);
  calling(showing(limited(command("call", "call a procedure, and print its result")))).action(call);
  return program;
}

function calling(command: Command): Command {
  const id = integerParser(0, 2 ** 32 - 1);
  const flavors = ["none", "sys", ...Object.keys(PROTECTIONS)];
  return command
    .argument("<procedure>", "PROCEDURE, or VERSION.PROCEDURE")
    .argument("<server>", "HOST (looks up the port with rpcbind), HOST:PORT or unix:PATH")
    .argument("[args]", "JSON, @FILE, or - for standard input; makes one call per value", "null")
    .option("--udp", "use UDP instead of TCP")
    .option("--tls", "use TLS (RFC 9289); implied by --ca and --cert")
    .option("--ca <file>", "CA certificate for verifying the server")
    .option("--cert <file>", "client certificate")
    .option("--key <file>", "private key of the client certificate")
    .addOption(
      new Option(
        "--auth <flavor>",
        "authentication flavor (default: none, or sys with --uid, --gid or --gids)",
      ).choices(flavors),
    )
    .option("--uid <number>", "AUTH_SYS user ID (default: your own)", id)
    .option("--gid <number>", "AUTH_SYS group ID (default: your own, or 65534 for another user)", id)
    .option(
      "--gids <numbers>",
      "comma-separated supplementary groups (default: your own, or none for another user)",
      (text) => text.split(",").map(id),
    )
    .option("--service <name>", "Kerberos service name of the server (default: nfs@HOST)")
    .option("--reserved-port", "use a source port below 1024, as NFS servers require; needs root")
    .option("--local-address <ip>", "source address of the calls")
    .option(
      "--rpcbind-port <number>",
      "port of the server's rpcbind (default: 111)",
      integerParser(1, 65_535),
    )
    .option(
      "--timeout-ms <number>",
      "timeout of each call, in milliseconds",
      integerParser(1, TIMER_MAX_MS),
      30_000,
    );
}

function failureOf(error: unknown): Failure {
  if (error instanceof Failure) return error;
  if (error instanceof CommanderError) return new Failure(Exit.USAGE, usageText(error, NAME));
  if (error instanceof RpcgenError) {
    const failures = new Failures();
    failures.addErrors(error);
    return new Failure(Exit.MISFIT, withoutImportFlag(failures.toString()));
  }
  if (error instanceof XdrError) return new Failure(Exit.MISFIT, error.message);
  if (
    [SchemaError, UnreadableFile, RpcAddressError, RpcTlsOptionsError].some((kind) => error instanceof kind)
  )
    return new Failure(Exit.USAGE, (error as Error).message);
  if (!(error instanceof RpcError || error instanceof GssError)) throw error;
  return new Failure(
    Exit.CALL_FAILED,
    FLAGS.reduce((message, [option, flag]) => message.replace(option, flag), error.message),
  );
}

/** @returns the exit status */
export async function runRpcjson(args: readonly string[]): Promise<number> {
  // Only `call` has an effect besides its output, so it decides for itself whether losing its reader is a failure.
  let isCalling = false;
  const program = buildProgram().hook("preAction", (_, command) => {
    isCalling = command.name() === "call";
  });
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (isReaderGone(error) && isCalling) return;
    if (isReaderGone(error)) process.exit();
    writeSync(STDERR, `${NAME}: cannot write to standard output: ${describeSystemError(error)}\n`);
    process.exit(Exit.USAGE);
  });
  try {
    await parseCommandLine(program, args, ["define"]);
    return Exit.DONE;
  } catch (error) {
    if (error instanceof CommanderError && error.code === "commander.help") return Exit.USAGE;
    const { exit, message } = failureOf(error);
    process.stderr.write(`${NAME}: ${message}\n`);
    return exit;
  }
}
