/**
 * The `kv_client` command-line program. Start reading at `runClient`.
 * Most runs do one thing to one key, so start-up time dominates their cost. `definitions/NAME.ts` has the arguments and
 * the help of a command; `commands/NAME.ts` does the work, and is loaded only when the command is run.
 */
import { Command } from "commander";
import { SOFTWARE } from "../../base/version.ts";
import { KvDeniedError } from "../../kv/client/errors.ts";
import { parseCommandLine } from "../command-line.ts";
import { CommandEnd, ExitCode } from "../exit-codes.ts";
import { withClusterFlags } from "./advice.ts";
import { commandWord, rejectJoinedVersionFlag } from "./arguments/dashes.ts";
import {
  addGlobalOptions,
  clusterFlagsOf,
  completeOptions,
  globalOptionsOf,
} from "./arguments/global-options.ts";
import type { Command as TypedCommand } from "./arguments/typed-commander.ts";
import { UsageError } from "./arguments/usage-error.ts";
import {
  type ClientEnvironment,
  type GlobalOptions,
  type RunAgain,
  type Runner,
  runCommand,
} from "./command-context.ts";
import { commandIo, processIo } from "./command-io.ts";
import { addAccess } from "./definitions/access.ts";
import { addBench } from "./definitions/bench.ts";
import { addCert } from "./definitions/cert.ts";
import { addClients } from "./definitions/clients.ts";
import { addCompact } from "./definitions/compact.ts";
import { addCompletion } from "./definitions/completion.ts";
import { addContext } from "./definitions/context.ts";
import { addCount } from "./definitions/count.ts";
import { addCp } from "./definitions/cp.ts";
import { addDel } from "./definitions/del.ts";
import { addDiff } from "./definitions/diff.ts";
import { addDu } from "./definitions/du.ts";
import { addEdit } from "./definitions/edit.ts";
import { addElect } from "./definitions/elect.ts";
import { addExport } from "./definitions/export.ts";
import { addGet } from "./definitions/get.ts";
import { addHistory } from "./definitions/history.ts";
import { addImport } from "./definitions/import.ts";
import { addIncr } from "./definitions/incr.ts";
import { addLease } from "./definitions/lease.ts";
import { addLock } from "./definitions/lock.ts";
import { addLog } from "./definitions/log.ts";
import { addLs } from "./definitions/ls.ts";
import { addMember, addMoveLeader } from "./definitions/member.ts";
import { addMount } from "./definitions/mount.ts";
import { addPut } from "./definitions/put.ts";
import { addRange } from "./definitions/range.ts";
import { addRelay } from "./definitions/relay.ts";
import { addRollback } from "./definitions/rollback.ts";
import { addRun } from "./definitions/run.ts";
import { addSettings } from "./definitions/settings.ts";
import { addShell } from "./definitions/shell.ts";
import { addSnapshot } from "./definitions/snapshot.ts";
import { addStatus } from "./definitions/status.ts";
import { addTtl } from "./definitions/ttl.ts";
import { addTxn } from "./definitions/txn.ts";
import { addWatch } from "./definitions/watch.ts";
import { addWhoami } from "./definitions/whoami.ts";
import { paint } from "./output/paint.ts";

type AddCommand = (program: TypedCommand, run: Runner) => void;

/** The commands under their headings, in the order of the help. */
const COMMAND_GROUPS: Readonly<Record<string, Readonly<Record<string, AddCommand>>>> = {
  "Keys:": {
    put: addPut,
    get: addGet,
    del: addDel,
    range: addRange,
    ls: addLs,
    count: addCount,
    du: addDu,
    incr: addIncr,
    ttl: addTtl,
    edit: addEdit,
    txn: addTxn,
  },
  "History and changes:": { log: addLog, history: addHistory, diff: addDiff, watch: addWatch },
  "Bulk changes:": { cp: addCp, export: addExport, import: addImport, rollback: addRollback },
  "Locks, elections and leases:": { lock: addLock, elect: addElect, lease: addLease },
  "Cluster administration:": {
    status: addStatus,
    clients: addClients,
    member: addMember,
    "move-leader": addMoveLeader,
    snapshot: addSnapshot,
    compact: addCompact,
    settings: addSettings,
  },
  "Security:": { access: addAccess, whoami: addWhoami, cert: addCert, relay: addRelay },
  "Tools:": {
    run: addRun,
    shell: addShell,
    context: addContext,
    completion: addCompletion,
    mount: addMount,
    bench: addBench,
  },
};

/** The commands that read the definitions of all others. */
const NEED_ALL_DEFINITIONS = ["shell", "completion"];

/** The options whose last value counts, because aliases and wrapper scripts set defaults for them. */
const OVERRIDABLE = ["timeout", "output", "write-out"];

/** Collects the help and version text. Commander prints synchronously, so it could not report a write error. */
interface HelpText {
  stdout: string;
  stderr: string;
}

/**
 * Builds the command-line parser of `kv_client`. Its `parseAsync` rejects with an error for `failureReport`, or with a
 * `CommanderError` after `--help` and `--version`.
 * @param words  the command line, if it is known. Only its command is then defined, because defining all takes longer than a `get`.
 */
export function buildProgram(
  environment: ClientEnvironment,
  help: HelpText = { stdout: "", stderr: "" },
  words: readonly string[] = [],
): Command {
  const { session } = environment;
  const run: Runner =
    (load, name) =>
    async (...args) => {
      const command = args.at(-1) as Command;
      const action = (await load())[name] as (...args: unknown[]) => Promise<void>;
      // The `context` commands do not load the current context, so that they can repair an invalid one.
      if (command.parent?.name() !== "context") await completeOptions(program, session?.program);
      const again: RunAgain = (words, others) =>
        runClient(["node", "kv_client", ...words], {
          ...environment,
          ...others,
          io: { ...environment.io, ...others.io },
        });
      return runCommand(environment, globalOptionsOf(command), again, async (context) => {
        await action(context, ...args).catch(async (error: unknown) => {
          if (!(error instanceof KvDeniedError)) throw error;
          const { withDeniedRange } = await import("./output/denied-range.ts");
          throw await withDeniedRange(context, command, error);
        });
      });
    };
  const program = new Command("kv_client")
    .description("Reads and writes a Sundial cluster, a replicated key-value store.")
    .on("option:version", (): void => rejectJoinedVersionFlag(program))
    .version(SOFTWARE, "-V, --version", "print the version")
    .helpOption("-h, --help", "print this help")
    .commandsGroup("Tools:")
    .helpCommand("help [command]", "Print this help, or the help of a command.")
    .configureHelp({ showGlobalOptions: true })
    .configureOutput({
      writeOut: (text) => {
        help.stdout += text;
      },
      writeErr: (text) => {
        help.stderr += text;
      },
      outputError: () => {},
    })
    .addHelpText("after", HELP);
  addGlobalOptions(program);
  addCommands(program, run, commandWord(program, words));
  // The help lists commands without their arguments, which would leave no room to wrap the descriptions.
  program.configureHelp({ subcommandTerm: (command) => [command.name(), ...command.aliases()].join(", ") });
  program.command("version", { hidden: true }).action(() => {
    help.stdout += `${SOFTWARE}\n`;
  });
  for (const command of withSubcommands(program)) {
    command.exitOverride((error) => {
      throw error.exitCode === 0 ? error : new UsageError(command, error);
    });
  }
  return program;
}

/** Defines the command with this name. For an alias or any other word, it defines all commands. */
function addCommands(program: Command, run: Runner, name: string = ""): void {
  const typed = program as unknown as TypedCommand;
  const own = Object.values(COMMAND_GROUPS).find((group) => Object.hasOwn(group, name))?.[name];
  if (own !== undefined && !NEED_ALL_DEFINITIONS.includes(name)) {
    own(typed, run);
    return;
  }
  for (const [heading, definitions] of Object.entries(COMMAND_GROUPS)) {
    program.commandsGroup(heading);
    for (const add of Object.values(definitions)) add(typed, run);
  }
}

/** Runs one command line, prints any error, and returns the exit code. */
export async function runClient(
  argv: readonly string[],
  environment: ClientEnvironment = { io: processIo() },
): Promise<number> {
  const { stdout, stderr } = commandIo(environment.io);
  const help: HelpText = { stdout: "", stderr: "" };
  const program = buildProgram(environment, help, argv.slice(2));
  let begun: Command | undefined;
  program.hook("preAction", (_program, command) => {
    begun = command;
  });
  try {
    await parseCommandLine(program, argv.slice(2), OVERRIDABLE);
    if (help.stdout !== "") await stdout.write(help.stdout);
    if (help.stderr !== "") await stderr.write(help.stderr);
    return ExitCode.DONE;
  } catch (error) {
    if (error instanceof CommandEnd) return error.exitCode;
    const { failureReport } = await import("./output/failure-report.ts");
    const { exitCode, status, message } = failureReport(error, begun);
    const isJson = program.opts<Partial<GlobalOptions>>().output === "json";
    const text = isJson
      ? JSON.stringify({ status, message })
      : `${paint(stderr, "red", "kv_client:")} ${withClusterFlags(message, clusterFlagsOf(begun ?? program))}`;
    await stderr.write(`${help.stderr}${text}\n`);
    return exitCode;
  }
}

function withSubcommands(command: Command): Command[] {
  return [command, ...command.commands.flatMap(withSubcommands)];
}

const HELP = `
Examples:
  kv_client put mykey "Hello World"
  kv_client get mykey
  kv_client put photo - < photo.jpg       read the value from standard input
  kv_client get photo --raw > photo.jpg
  kv_client incr visits
  kv_client txn sale.txt                  see kv_client txn --help for the syntax
  kv_client range --prefix user/ --output json
  kv_client ls user/                      list one level of keys
  kv_client du                            show which levels use the space
  kv_client history mykey                 list the changes of a key
  kv_client log --prefix cfg/ --since 1h  who changed what in the last hour
  kv_client get mykey --at "2026-12-28 09:00"
  kv_client rollback --prefix cfg/ --to "10m ago"
  kv_client export --prefix cfg/ > cfg.jsonl
  kv_client import cfg.jsonl              also reads exports of etcd and Consul
  kv_client watch --prefix user/          print a line for each change
  kv_client watch mykey -- ./changed.sh   run a command for each change
  kv_client run --env cfg/ -- ./server    pass keys as environment variables
  kv_client lock locks/jobs -- ./work.sh  run on one machine at a time
  kv_client put web/1 10.0.0.7:80 --ttl 30s -- ./serve.sh
  kv_client snapshot save backup.sundial
  kv_client --server=db1:9001,db2:9001 status
  kv_client settings history-age=24h
  kv_client member add localhost:9004

Options can come before or after the command. Write -- before a key or value
that starts with a dash. With --output json, an error is printed on standard
error as a JSON object with a status and a message.

Exit codes:
    0  success
    1  the key does not exist, a condition failed, a snapshot file is damaged,
       the command of a watch failed, or --check or --exit-code found a problem
    2  invalid usage
    3  unavailable: no server, no quorum, or a timeout; the message states
       whether a write may have been applied
    4  the request was rejected: too large, invalid, or not permitted
    5  a lock was lost while it was needed
    6  a bulk command did only part of its job, and listed what it skipped,
       or a range in a transaction was truncated
   70  internal error in kv_client
   74  the output could not be written
  130  interrupted while waiting for a lock or a leader`;
