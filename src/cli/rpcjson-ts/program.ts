import { writeSync } from "node:fs";
import { Command, CommanderError, InvalidArgumentError, Option } from "commander";
import { describeSystemError } from "../../base/system-error.ts";
import { SOFTWARE } from "../../base/version.ts";
import { DEPTH_MAX } from "../../json/containers.ts";
import { SchemaError } from "../../json/index.ts";
import { GssError, RpcAddressError, RpcError, RpcTlsOptionsError } from "../../oncrpc/index.ts";
import { RpcgenError } from "../../rpcgen/index.ts";
import { XdrError } from "../../xdr/index.ts";
import { DEFAULT_DEPTH_LIMIT } from "../../xdr/reader.ts";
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

Exit status: 0 done, 1 the data or the .x file has errors, 2 wrong usage or a file cannot be read, 3 a call failed.

Examples:
  rpcjson-ts list mount.x
  rpcjson-ts call mount.x MOUNTPROC_EXPORT nfs.example
  rpcjson-ts call mount.x MOUNTPROC_MNT nfs.example '"/srv"' --auth sys --reserved-port
  rpcjson-ts template nfs.x NFSPROC3_LOOKUP > args.json
  rpcjson-ts decode nfs.x fattr3 attributes.bin
  rpcjson-ts encode nfs.x fattr3 attributes.json --format base64`;

/** The options of the library that errors name, as flags. */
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

function whole(least: number, most: number): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= least && Number(text) <= most) return Number(text);
    throw new InvalidArgumentError(`It must be a whole number from ${least} to ${most}.`);
  };
}

function buildProgram(): Command {
  const program = new Command(NAME)
    .description("Shows XDR data as JSON, makes it of JSON, and calls procedures, for any .x file.")
    .version(SOFTWARE, "-V, --version")
    .addHelpText("after", HELP)
    .configureOutput({ outputError: () => {} })
    .exitOverride();
  const command = (name: string, description: string): Command =>
    program
      .command(name)
      .description(description)
      .argument("<file.x>", "the interface file")
      .option("--with <file.x>", "another file whose names it uses; may be said again", toList)
      .option("-I, --include <dir>", "look for included files in DIR, too; may be said again", toList)
      .option(
        "-D, --define <name[=value]>",
        "define a macro, or what only C knows; may be said again",
        toDefines,
      );
  const limited = (one: Command): Command =>
    one.option("--limit-mib <number>", "the largest value", whole(1, 1024), 64);
  const converting = (one: Command): Command =>
    limited(one)
      .argument("<type>", TYPE)
      .argument("[input]", "a file with any number of values; - is standard input", "-")
      .addOption(
        new Option("--format <form>", "of the XDR side")
          .choices(["binary", "hex", "base64"])
          .default("binary"),
      )
      .option("--records", "each value is a record with its marks, as over TCP");
  const showing = (one: Command): Command =>
    one
      .option("--text", 'show opaque data that is readable as {"text": "…"}')
      .option(
        "--depth-limit <number>",
        "maximum nesting of recursive types",
        whole(1, DEPTH_MAX),
        DEFAULT_DEPTH_LIMIT,
      )
      .option("--pretty", "indent, as on a terminal; otherwise a value is a line")
      .option(
        "--lenient",
        "accept unknown enum values, dirty padding, and spare bytes after a record's value",
      );
  command("list", "list programs, procedures and types").action(list);
  command("template", "print JSON to be filled in").argument("<type>", TYPE).action(template);
  showing(converting(command("decode", "XDR to JSON"))).action(decode);
  converting(command("encode", "JSON to XDR")).action(encode);
  calling(showing(limited(command("call", "call a procedure, and print its result")))).action(call);
  return program;
}

function calling(command: Command): Command {
  const id = whole(0, 2 ** 32 - 1);
  const flavors = ["none", "sys", ...Object.keys(PROTECTIONS)];
  return command
    .argument("<procedure>", "its name, or VERSION.PROCEDURE")
    .argument("<server>", "HOST, whose rpcbind is asked; HOST:PORT; or unix:PATH")
    .argument("[args]", "JSON, @FILE, or - for standard input; each value is a call", "null")
    .option("--udp", "over UDP")
    .option("--tls", "with TLS (RFC 9289), which --ca and --cert imply")
    .option("--ca <file>", "who may sign the server's certificate")
    .option("--cert <file>", "the caller's certificate")
    .option("--key <file>", "its key")
    .addOption(
      new Option("--auth <flavor>", "the credential; none by default, sys with --uid").choices(flavors),
    )
    .option("--uid <number>", "the user of --auth sys", id)
    .option("--gid <number>", "its group", id)
    .option("--gids <numbers>", "its other groups, with commas", (text) => text.split(",").map(id))
    .option("--service <name>", "the server's name in Kerberos; by default nfs@HOST")
    .option("--reserved-port", "call from a port below 1024, as NFS servers demand; takes root")
    .option("--local-address <ip>", "call from this address")
    .option("--rpcbind-port <number>", "where rpcbind is; by default 111", whole(1, 65_535))
    .option("--timeout-ms <number>", "of each call", whole(1, 2 ** 31 - 1), 30_000);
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
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code === "EPIPE") process.exit();
    writeSync(STDERR, `${NAME}: cannot write to standard output: ${describeSystemError(error)}\n`);
    process.exit(Exit.USAGE);
  });
  try {
    await buildProgram().parseAsync(args, { from: "user" });
    return Exit.DONE;
  } catch (error) {
    if (error instanceof CommanderError && (error.exitCode === 0 || error.code === "commander.help"))
      return error.exitCode === 0 ? Exit.DONE : Exit.USAGE;
    const { exit, message } = failureOf(error);
    process.stderr.write(`${NAME}: ${message}\n`);
    return exit;
  }
}
