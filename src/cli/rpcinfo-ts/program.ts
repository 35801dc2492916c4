/**
 * The `rpcinfo-ts` program, which lists and pings the RPC programs on a host. Start reading at `runRpcinfo`, and
 * continue with `actions.ts`.
 */
import { Command, CommanderError } from "commander";
import { describeSystemError, isReaderGone } from "../../base/system-error.ts";
import { SOFTWARE } from "../../base/version.ts";
import { RPCBIND_SOCKET, RpcAcceptedError, RpcDeniedError, RpcError } from "../../oncrpc/index.ts";
import { integerParser, parseCommandLine } from "../command-line.ts";
import { usageText } from "../usage-text.ts";
import { ACTIONS, type ActionName } from "./actions.ts";
import { RpcinfoFailure, usageError } from "./failure.ts";
import { ProgramNames } from "./program-names.ts";
import type { RpcinfoRequest } from "./request.ts";

const NAME = "rpcinfo-ts";
/** The well-known port of rpcbind. */
const PORT = 111;
const EXIT_DONE = 0;
const EXIT_FAILED = 1;

/** The program's standard output and error, which tests can replace. */
export interface RpcinfoStreams {
  readonly writeOutput: (text: string) => void;
  readonly writeError: (text: string) => void;
}

/** The flags that say what to do; at most one of them may be given. */
const FUNCTIONS = ["a", "b", "d", "l", "m", "p", "s", "t", "u"] as const;

interface Flags extends Partial<Record<(typeof FUNCTIONS)[number], string | true>> {
  readonly n?: number;
  readonly T?: string;
  readonly port: number;
  readonly socket: string;
}

const HELP = `
Forms:
  ${NAME} [host]                                list all registrations
  ${NAME} -s [host]                             list programs, one per line
  ${NAME} -p [host]                             list programs and ports, using protocol version 2
  ${NAME} -m [host]                             print rpcbind's statistics
  ${NAME} -l [-T transport] host prog vers      list the addresses of a program
  ${NAME} -T transport host prog [vers]         ping a program at its registered address
  ${NAME} -t|-u [-n port] host prog [vers]      ping a program over TCP or UDP; -n overrides the port
  ${NAME} -a address -T transport prog [vers]   ping a program at a universal address, such as 127.0.0.1.8.1
  ${NAME} -d [-T transport] prog vers           delete a registration from the local rpcbind

The transports are tcp, udp, tcp6, udp6 and local. A program is a number or a name in /etc/rpc. If you omit the
version, all versions are pinged. Broadcasting (-b) is not supported.

Exit codes:
  0  success
  1  failure; the reason is printed on standard error`;

const processStreams: RpcinfoStreams = {
  writeOutput: (text) => process.stdout.write(text),
  writeError: (text) => process.stderr.write(text),
};

/**
 * Defines the command line of `rpcinfo-ts`, which matches the standard rpcinfo's.
 * @param act  called with the selected operation and its arguments
 */
export function buildRpcinfoProgram(
  streams: RpcinfoStreams,
  act: (name: ActionName, request: RpcinfoRequest) => Promise<void>,
): Command {
  return new Command(NAME)
    .description("Lists the ONC RPC programs on a host, and checks whether they respond.")
    .usage("[options] [arguments...]")
    .argument("[arguments...]")
    .option("-p", "list programs and ports")
    .option("-s", "list programs, one per line")
    .option("-m", "print rpcbind's statistics")
    .option("-l", "list the addresses of a program")
    .option("-t", "call a program over TCP")
    .option("-u", "call a program over UDP")
    .option("-a <address>", "call a program at a universal address")
    .option("-d", "delete a program's registration")
    .option("-b", "not supported")
    .option("-T <transport>", "the transport to use")
    .option("-n <port>", "the port of the program", integerParser(1, 65_535))
    .option("--port <port>", "port of the rpcbind", integerParser(1, 65_535), PORT)
    .option("--socket <path>", "Unix-domain socket of the local rpcbind", RPCBIND_SOCKET)
    .version(SOFTWARE, "-V, --version", "print the version")
    .helpOption("--help", "print this help")
    .addHelpText("after", HELP)
    .configureOutput({ writeOut: streams.writeOutput, writeErr: streams.writeError, outputError: () => {} })
    .exitOverride()
    .action((args: string[], flags: Flags) => act(actionOf(flags, args), requestOf(flags, args, streams)));
}

/** Runs the program. @returns the exit status */
export async function runRpcinfo(
  args: readonly string[],
  streams: RpcinfoStreams = processStreams,
): Promise<number> {
  if (streams === processStreams) endOnOutputErrors();
  let isGood = true;
  const program = buildRpcinfoProgram(streams, async (name, request) => {
    isGood = await ACTIONS[name](request);
  });
  try {
    await parseCommandLine(program, args);
    return isGood ? EXIT_DONE : EXIT_FAILED;
  } catch (error) {
    streams.writeError(`${NAME}: ${problemOf(error)}\n`);
    return EXIT_FAILED;
  }
}

/** Makes the program exit when its output fails. It prints no message if the reader has merely closed the pipe. */
function endOnOutputErrors(): void {
  process.stderr.on("error", () => {});
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (isReaderGone(error)) process.exit();
    process.stderr.write(`${NAME}: cannot write to standard output: ${describeSystemError(error)}\n`);
    process.exit(EXIT_FAILED);
  });
}

/** Formats an error for standard error. Only an unexpected error includes its stack. */
function problemOf(error: unknown): string {
  if (error instanceof CommanderError) return usageText(error, NAME);
  if (error instanceof RpcAcceptedError && error.mismatchInfo !== undefined) {
    const { low, high } = error.mismatchInfo;
    const versions = low === high ? `version ${low}` : `versions ${low} to ${high}`;
    return `that rpcbind supports ${versions} only; this operation needs another version`;
  }
  if (error instanceof RpcDeniedError) return `rpcbind denied the request: ${error.message}`;
  if (error instanceof RpcError || error instanceof RpcinfoFailure) return error.message;
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}

/** The action that the flags ask for. */
function actionOf(flags: Flags, args: readonly string[]): ActionName {
  const [only, other] = FUNCTIONS.filter((one) => flags[one] !== undefined);
  if (other !== undefined) throw usageError(`-${only} and -${other} cannot be used together`);
  if (only === "b") throw usageError("broadcasting is not supported");
  if (only !== undefined) return only;
  return args.length > 1 ? "ping" : "list";
}

function requestOf(flags: Flags, args: readonly string[], streams: RpcinfoStreams): RpcinfoRequest {
  return {
    args,
    netid: flags.T,
    address: typeof flags.a === "string" ? flags.a : undefined,
    port: flags.n,
    place: { port: flags.port, socketPath: flags.socket },
    names: ProgramNames.ofSystem(),
    print: streams.writeOutput,
    output: {
      line: (text) => streams.writeOutput(`${text}\n`),
      problem: (text) => streams.writeError(`${NAME}: ${text}\n`),
    },
  };
}
