import { Argument, Command, CommanderError, Option } from "commander";
import { SOFTWARE } from "../../base/version.ts";
import type { TransportFactory } from "../../kv/client/client-world.ts";
import { KV_KEY_MAX, KV_VALUE_MAX } from "../../kv/gen/kv.ts";
import { CommandEnd, ExitCode } from "../exit-codes.ts";
import { addAccess } from "./access-command.ts";
import { addCert } from "./cert-command.ts";
import { addDel, addIncr, addTxn } from "./changing-commands.ts";
import { type GlobalOptions, type Runner, runCommand } from "./command-context.ts";
import { type CommandIo, processIo } from "./command-io.ts";
import type { BenchOptions } from "./commands/bench.ts";
import type { GetOptions } from "./commands/get.ts";
import type { MemberAddOptions, MemberListOptions } from "./commands/member.ts";
import type { SnapshotSaveOptions } from "./commands/snapshot-save.ts";
import type { StatusOptions } from "./commands/status.ts";
import { addCount, addLs, addRange } from "./listing-commands.ts";
import type { LoadOperation } from "./load.ts";
import { LOAD_KEY_BYTES } from "./load-keys.ts";
import { addElect, addLease, addLock } from "./lock-commands.ts";
import { durationParser, integerParser, parseServer, parseServers } from "./option-values.ts";
import { OUTPUT_FORMATS } from "./output-format.ts";
import { addPut } from "./put-command.ts";
import { revisionOption, serializableOption } from "./read-options.ts";
import { addRelay } from "./relay-command.ts";
import { UsageError } from "./usage-error.ts";
import { addWatch } from "./watch-command.ts";

/*
 * Most runs of this program do one thing to one key, so start-up is what they cost: each command's file is
 * loaded when the command is run.
 */

/** The servers of `npm start`. */
const DEFAULT_SERVERS = ["localhost:9001", "localhost:9002", "localhost:9003"];
const DEFAULT_TIMEOUT_MS = 5_000;
const TIMEOUT_MAX_MS = 240_000;
const SERVER_ID_MAX = 999_999_999;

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
  const run: Runner = (command, action) => {
    const options = command.optsWithGlobals<Partial<GlobalOptions>>();
    const limit =
      command.getOptionValueSourceWithGlobals("timeout") === "cli" ? { timeoutMs: options.timeout } : {};
    const complete = {
      hex: false,
      ...options,
      limit,
      server: options.server ?? DEFAULT_SERVERS,
    } as GlobalOptions;
    return runCommand(io, complete, transport, action);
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

function addGet(program: Command, run: Runner): void {
  program
    .command("get <key>")
    .alias("cat")
    .summary("Print the value of a key.")
    .description("Print the value of a key as it is, followed by a newline.")
    .addOption(revisionOption())
    .addOption(serializableOption())
    .option("--metadata", "print the revisions of the key, too")
    .option("--raw", "print only the bytes of the value, without the newline")
    .action(async (key: string, options: GetOptions, command: Command) => {
      const { get } = await import("./commands/get.ts");
      await run(command, (context) => get(context, key, options));
    });
}

function addStatus(program: Command, run: Runner): void {
  program
    .command("status")
    .summary("Show the state of the cluster.")
    .description("Show the state of each server, and say whether the cluster is healthy or what to do.")
    .option("--check", "only say whether anything is wrong, and exit with 1 if so")
    .option("--watch", "show it again every 2 seconds, until Ctrl-C")
    .action(async (options: StatusOptions, command: Command) => {
      const { status } = await import("./commands/status.ts");
      const isNamed = command.getOptionValueSourceWithGlobals("server") === "cli";
      await run(command, (context) => status(context, options, isNamed));
    });
}

function addCompact(program: Command, run: Runner): void {
  program
    .command("compact")
    .alias("compaction")
    .summary("Give up old history.")
    .description(
      "Give up the history before a revision, which frees its disk space. From then on the store can be read as of that revision and later ones.",
    )
    .addArgument(new Argument("<revision>", "the oldest revision to keep").argParser(integerParser(1)))
    .action(async (revision: number, _options: object, command: Command) => {
      const { compact } = await import("./commands/compact.ts");
      await run(command, (context) => compact(context, revision));
    });
}

function addSettings(program: Command, run: Runner): void {
  program
    .command("settings [name=value...]")
    .summary("Show or change the limits of the cluster.")
    .description(
      "Show the limits of the cluster and how much of each is used, or change some of them while the cluster runs: history-size=1GiB, history-age=24h, history-changes=1000000, quota=8GiB. The value none removes a limit.",
    )
    .action(async (words: string[], _options: object, command: Command) => {
      const { settings } = await import("./commands/settings.ts");
      await run(command, (context) => settings(context, words));
    });
}

function addMember(program: Command, run: Runner): void {
  const member = program.command("member").description("Show or change the members of the cluster.");
  member
    .command("list")
    .description("Show the members, the leader, and how far the log of each member reaches.")
    .addOption(serializableOption())
    .action(async (options: MemberListOptions, command: Command) => {
      const { memberList } = await import("./commands/member.ts");
      await run(command, (context) => memberList(context, options));
    });
  member
    .command("add")
    .description("Add a server, and print the command that starts it. It votes as soon as it has caught up.")
    .addArgument(
      new Argument("<host:port>", "the address at which the other servers will reach it").argParser(
        parseServer,
      ),
    )
    .option("--learner", "the server gets a copy of the data, but no vote")
    .action(async (address: string, options: MemberAddOptions, command: Command) => {
      const { memberAdd } = await import("./commands/member.ts");
      await run(command, (context) => memberAdd(context, address, options));
    });
  member
    .command("promote")
    .description("Give a learner a vote as soon as it has caught up.")
    .addArgument(serverArgument("<id>"))
    .action(async (server: number, _options: object, command: Command) => {
      const { memberPromote } = await import("./commands/member.ts");
      await run(command, (context) => memberPromote(context, server));
    });
  member
    .command("remove")
    .description("Remove a server for good. It stops by itself, and its id is never used again.")
    .addArgument(serverArgument("<id>"))
    .action(async (server: number, _options: object, command: Command) => {
      const { memberRemove } = await import("./commands/member.ts");
      await run(command, (context) => memberRemove(context, server));
    });
  member
    .command("update")
    .description("Tell the other servers the new address of a server.")
    .addArgument(serverArgument("<id>"))
    .addArgument(new Argument("<host:port>", "the new address").argParser(parseServer))
    .action(async (server: number, address: string, _options: object, command: Command) => {
      const { memberUpdate } = await import("./commands/member.ts");
      await run(command, (context) => memberUpdate(context, server, address));
    });
}

function addMoveLeader(program: Command, run: Runner): void {
  program
    .command("move-leader")
    .summary("Make another server the leader.")
    .description("Make another server the leader: the one with this id, or whichever is ready first.")
    .addArgument(serverArgument("[id]"))
    .action(async (server: number | undefined, _options: object, command: Command) => {
      const { moveLeader } = await import("./commands/member.ts");
      await run(command, (context) => moveLeader(context, server));
    });
}

function addSnapshot(program: Command, run: Runner): void {
  const snapshot = program
    .command("snapshot")
    .summary("Save the whole store to a file, or check one.")
    .description(
      "Save the whole store to a file, or check such a file. kv_server --restore starts a new cluster from it.",
    );
  snapshot
    .command("save <file>")
    .description("Save the store as it is now to a file; - is standard output.")
    .addOption(serializableOption())
    .option("--without-history", "leave out earlier values and deleted keys")
    .action(async (file: string, options: SnapshotSaveOptions, command: Command) => {
      const { snapshotSave } = await import("./commands/snapshot-save.ts");
      await run(command, (context) => snapshotSave(context, file, options));
    });
  snapshot
    .command("status <file>")
    .description("Check a file from its first byte to its last, and show what is in it.")
    .action(async (file: string, _options: object, command: Command) => {
      const { snapshotStatus } = await import("./commands/snapshot-status.ts");
      await run(command, (context) => snapshotStatus(context, file));
    });
}

function addBench(program: Command, run: Runner): void {
  program
    .command("bench")
    .summary("Measure puts or gets per second.")
    .description(
      "Measure how many puts or gets the cluster does in a second, with keys that begin with bench/.",
    )
    .addArgument(
      new Argument("<operation>", "what to measure").choices(["put", "get"] satisfies LoadOperation[]),
    )
    .option("--clients <number>", "calls at a time", integerParser(1, 100_000), 64)
    .option(
      "--connections <number>",
      "connections that the calls share (default: one to each server)",
      integerParser(1, 1_000),
    )
    .option("--total <number>", "how many calls to make", integerParser(1), 100_000)
    .option("--value-size <bytes>", "size of a value", integerParser(0, KV_VALUE_MAX), 256)
    .option("--key-size <bytes>", "size of a key", integerParser(LOAD_KEY_BYTES, KV_KEY_MAX), LOAD_KEY_BYTES)
    .option("--key-space <number>", "how many different keys", integerParser(1, 99_999_999), 10_000)
    .option("--target-leader", "connect only to the leader, not to all servers in turn")
    .action(async (operation: LoadOperation, options: BenchOptions, command: Command) => {
      const { bench } = await import("./commands/bench.ts");
      await run(command, (context) => bench(context, operation, options));
    });
}

function serverArgument(name: string): Argument {
  return new Argument(name, "id of the server").argParser(integerParser(1, SERVER_ID_MAX));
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
