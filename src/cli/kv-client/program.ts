import { Command, CommanderError, Option } from "commander";
import { SOFTWARE } from "../../base/version.ts";
import type { TransportFactory } from "../../kv/client/client-world.ts";
import { CommandEnd, ExitCode } from "../exit-codes.ts";
import { type GlobalOptions, type Runner, runCommand } from "./command-context.ts";
import { type CommandIo, processIo } from "./command-io.ts";
import { addAccess } from "./definitions/access.ts";
import { addBench } from "./definitions/bench.ts";
import { addCert } from "./definitions/cert.ts";
import { addCompact } from "./definitions/compact.ts";
import { addCount } from "./definitions/count.ts";
import { addDel } from "./definitions/del.ts";
import { addElect } from "./definitions/elect.ts";
import { addGet } from "./definitions/get.ts";
import { addIncr } from "./definitions/incr.ts";
import { addLease } from "./definitions/lease.ts";
import { addLock } from "./definitions/lock.ts";
import { addLs } from "./definitions/ls.ts";
import { addMember, addMoveLeader } from "./definitions/member.ts";
import { addPut } from "./definitions/put.ts";
import { addRange } from "./definitions/range.ts";
import { addRelay } from "./definitions/relay.ts";
import { addSettings } from "./definitions/settings.ts";
import { addSnapshot } from "./definitions/snapshot.ts";
import { addStatus } from "./definitions/status.ts";
import { addTxn } from "./definitions/txn.ts";
import { addWatch } from "./definitions/watch.ts";
import { durationParser, parseServers } from "./option-values.ts";
import { OUTPUT_FORMATS } from "./output-format.ts";
import { UsageError } from "./usage-error.ts";

/*
 * Most runs of this program do one thing to one key, so start-up is what they cost. `definitions/NAME.ts` has the
 * arguments and the help of a command; `commands/NAME.ts` does the work, and is loaded when the command is run.
 */

/** The servers of `npm start`. */
const DEFAULT_SERVERS = ["localhost:9001", "localhost:9002", "localhost:9003"];
const DEFAULT_TIMEOUT_MS = 5_000;
const TIMEOUT_MAX_MS = 240_000;

/** What a program is given instead of the real thing in tests. */
export interface ClientEnvironment {
  readonly io: CommandIo;
  readonly transport?: TransportFactory;
}

/**
 * The command line of `kv_client`. Its `parseAsync` rejects with an error that `failureReport` knows, or with
 * commander's own after `--help` and `--version`.
 */
export function buildProgram({ io, transport }: ClientEnvironment): Command {
  const run: Runner =
    (code, name) =>
    async (...args) => {
      const command = args.at(-1) as Command;
      const action = (await code())[name];
      const options = command.optsWithGlobals<Partial<GlobalOptions>>();
      const limit =
        command.getOptionValueSourceWithGlobals("timeout") === "cli" ? { timeoutMs: options.timeout } : {};
      const complete = {
        hex: false,
        ...options,
        limit,
        server: options.server ?? DEFAULT_SERVERS,
      } as GlobalOptions;
      return runCommand(io, complete, transport, (context) => action(context, ...(args as never[])));
    };
  const program = new Command("kv_client")
    .description("Reads and writes a Sundial cluster, a replicated key-value store.")
    .version(SOFTWARE, "-V, --version", "print the version")
    .helpOption("-h, --help", "print this text")
    .helpCommand("help [command]", "Print this text, or the help of a command.")
    .configureHelp({ showGlobalOptions: true })
    .configureOutput({
      writeOut: (text) => void io.stdout.write(text),
      writeErr: (text) => void io.stderr.write(text),
      outputError: () => {},
    })
    .addHelpText("after", HELP);
  addGlobalOptions(program);
  addPut(program, run);
  addGet(program, run);
  addDel(program, run);
  addRange(program, run);
  addLs(program, run);
  addCount(program, run);
  addIncr(program, run);
  addTxn(program, run);
  addWatch(program, run);
  addLock(program, run);
  addElect(program, run);
  addLease(program, run);
  addStatus(program, run);
  addMember(program, run);
  addMoveLeader(program, run);
  addSnapshot(program, run);
  addCompact(program, run);
  addSettings(program, run);
  addAccess(program, run);
  addCert(program, run);
  addRelay(program, run);
  addBench(program, run);
  program.command("version", { hidden: true }).action(() => io.stdout.write(`${SOFTWARE}\n`));
  for (const command of withSubcommands(program)) {
    command.exitOverride((error) => {
      throw error.exitCode === 0 ? error : new UsageError(command, error);
    });
  }
  return program;
}

/**
 * Runs one command line. Errors are told to the user here; all that is left for the process is the exit code.
 */
export async function runClient(
  argv: readonly string[],
  environment: ClientEnvironment = { io: processIo() },
): Promise<number> {
  const program = buildProgram(environment);
  let begun: Command | undefined;
  program.hook("preAction", (_program, command) => {
    begun = command;
  });
  try {
    await program.parseAsync(argv);
    return ExitCode.DONE;
  } catch (error) {
    if (error instanceof CommanderError) return ExitCode.DONE;
    if (error instanceof CommandEnd) return error.exitCode;
    const { failureReport } = await import("./failure-report.ts");
    const { exitCode, status, message } = failureReport(error, begun);
    const isJson = program.opts<Partial<GlobalOptions>>().output === "json";
    const text = isJson ? JSON.stringify({ status, message }) : `kv_client: ${message}`;
    await environment.io.stderr.write(`${text}\n`);
    return exitCode;
  }
}

function addGlobalOptions(program: Command): void {
  const servers = new Option(
    "--server <host:port,...>",
    `some or all servers of the cluster (default: ${DEFAULT_SERVERS.join(",")})`,
  ).argParser(parseServers);
  // Compose files set a variable that they have no value for to nothing, which commander takes for a value.
  if (process.env["SUNDIAL_SERVERS"] !== "") servers.env("SUNDIAL_SERVERS");
  const certs = new Option(
    "--certs <directory>",
    "certificates to call the servers with, encrypted (made by kv_client cert)",
  );
  if (process.env["SUNDIAL_CERTS"] !== "") certs.env("SUNDIAL_CERTS");
  program
    .addOption(servers)
    .addOption(certs)
    .addOption(
      new Option("--timeout <time>", "how long to try, such as 500ms or 10s")
        .argParser(durationParser(1, TIMEOUT_MAX_MS))
        .default(DEFAULT_TIMEOUT_MS, "5s"),
    )
    .addOption(new Option("--output <format>", "format of results").choices(OUTPUT_FORMATS).default("simple"))
    .option("--hex", "keys and values are hex, on the command line and in results");
}

function withSubcommands(command: Command): Command[] {
  return [command, ...command.commands.flatMap(withSubcommands)];
}

const HELP = `
Examples:
  kv_client put mykey "Hello World"
  kv_client get mykey
  kv_client put photo - < photo.jpg       the value comes from standard input
  kv_client get photo --raw > photo.jpg
  kv_client incr visits
  kv_client txn sale.txt                  several changes at once, or none: kv_client txn --help shows how to write them
  kv_client range --prefix user/ --output json
  kv_client ls user/                      one level of keys, as ls shows files
  kv_client watch --prefix user/          one line for each change from now on
  kv_client watch mykey -- ./changed.sh   one run of a command for each change
  kv_client lock jobs -- ./work.sh        one at a time, whatever the machine
  kv_client put web/1 10.0.0.7:80 --ttl 30s -- ./serve.sh
  kv_client snapshot save backup.sundial
  kv_client --server=db1:9001,db2:9001 status
  kv_client settings history-age=24h
  kv_client member add localhost:9004

Options may stand before or after the command. Write -- before a key or value that begins with a dash.
With --output json, errors are JSON too: one object on standard error, with a status and a message.

Exit codes:
   0  done
   1  no: the key does not exist, a condition does not hold, a snapshot file is damaged, a command for a change failed,
      or status --check has found something
   2  wrong usage
   3  unavailable: no server, no majority, or no answer in time; the message says if a write may have been applied
   4  refused: too large, or invalid
   5  a lock was lost while it was needed
  70  a fault in kv_client itself
  74  the output could not be written`;
