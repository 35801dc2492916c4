/**
 * The `kv_server` program: its flags, its log and audit log, and its startup and shutdown. Start reading at
 * `runServer`, and continue with `serve.ts`.
 */
import { Command, CommanderError, Option } from "commander";
import { SOFTWARE } from "../../base/version.ts";
import { KV_VALUE_MAX } from "../../kv/gen/kv.ts";
import { toServerError } from "../../kv/native/process/to-server-error.ts";
import { ARENA_LIMIT_BYTES } from "../../kv/native/store/index/ref.ts";
import { KvServerError } from "../../kv/platform/server-error.ts";
import { integerParser, parseCommandLine } from "../command-line.ts";
import { endWithHelpReader } from "../help-output.ts";
import { DEFAULT_HEARTBEAT_MS, DEFAULT_LOG_RETAIN_MIB, DEFAULT_REQUEST_TIMEOUT_MS } from "../policy.ts";
import { usageText, withSuggestion } from "../usage-text.ts";
import { adminOption } from "./admin-option.ts";
import { addEtcdFlags, requireFlagsOf } from "./etcd-options.ts";
import { examine } from "./examine.ts";
import { exitWith } from "./exit.ts";
import { httpSettings } from "./http-option.ts";
import { type EngineOptions, type ServerRun, serve } from "./serve.ts";
import { LOG_FORMATS } from "./server-log.ts";
import { gatewayOptions, type ServerFlags, serverOptions } from "./server-options.ts";

/** The options whose last value counts, because the systemd unit and the container set defaults for them. */
const OVERRIDABLE = ["data-dir", "port"];

const CONNECTIONS_MAX = 65_535;
const KEY_MEMORY_MIB_MAX = ARENA_LIMIT_BYTES / 2 ** 20;
const LOG_RETAIN_MIB_MAX = 1 << 20;
const DISK_RESERVE_MIB_MAX = 1 << 20;

type Start = (options: EngineOptions, run: ServerRun) => Promise<unknown>;

/** Defines the command line of `kv_server`. `start` is called with the validated options. */
export function buildServerProgram(start: Start): Command {
  const program = new Command("kv_server")
    .description(
      "Runs one server of Sundial, a replicated key-value store that speaks ONC RPC (see idl/kv.x).",
    )
    .version(SOFTWARE)
    .option(
      "--id <number>",
      "this server's id, unique in the cluster; auto looks up the id by this server's address",
      (text: string) => (text === "auto" ? text : integerParser(1, 999_999_999)(text)),
    )
    .option("--port <number>", "TCP port for clients and for the other servers", integerParser(1, 65_535))
    .option(
      "--peers <list>",
      "initial cluster members, as host:port,… or id@host:port,…; may include this server (default: a single-server cluster)",
    )
    .option(
      "--join <list>",
      "join a running cluster through these members (host:port,…); run kv_client member add first",
    )
    .option(
      "--host <address>",
      "address to listen on",
      // Strip the brackets of an IPv6 address, which are needed only before a port.
      (host: string) => host.replace(/^\[(.*)\]$/, "$1"),
      "localhost",
    )
    .option(
      "--advertise <host:port>",
      "address that other servers use to reach this server (default: --host and --port)",
    )
    .option("--data-dir <directory>", "data directory (default: ./kv_data/server-<id>)")
    .option("--dev", "run the command after -- against a temporary server, and exit with its exit code");
  return addMonitoring(addLimits(addEtcdFlags(addRecovery(program))))
    .option(
      "--compatible-with <release>",
      "keep a downgrade to this release possible, by using no feature that it lacks; see docs/operations/upgrading.md",
    )
    .option(
      "--accept-loss",
      "start with the remaining entries after the end of the log was lost; see docs/operations/troubleshooting.md",
    )
    .option(
      "--accept-network-disk",
      "allow a data directory on a network file system; see docs/reference/servers.md",
    )
    .addOption(certsOption())
    .addOption(adminOption())
    .option(
      "--insecure",
      "allow unencrypted connections on a non-loopback address, or together with --certs while migrating to TLS",
    )
    .option(
      "--audit <file>",
      "append a line to this file for every write and every denied request; use - for standard output",
    )
    .option("--rpcbind", "register with the local rpcbind (only one server per machine can register)")
    .addHelpText("after", HELP)
    .usage("[options] [--dev -- <command...>]")
    .argument("[command...]")
    .configureOutput({ outputError: () => {} })
    .action(async (command: string[]) => {
      await act(program, command, start);
    });
}

/** Does what the parsed command line asks for. */
async function act(program: Command, command: readonly string[], start: Start): Promise<unknown> {
  const flags = program.opts<ServerFlags>();
  if (flags.dev === true) {
    const { serveCommand } = await import("./dev.ts");
    return serveCommand(program, command, runOf);
  }
  if (command.length > 0)
    program.error(
      `error: too many arguments. Expected 0 arguments but got ${command.length}: ${command.join(", ")}.`,
    );
  requireFlagsOf(flags.engine, program);
  if (flags.inspect === true || flags.salvage !== undefined) return examine(flags);
  const run = runOf(flags);
  return start(flags.engine === "etcd" ? gatewayOptions(flags) : serverOptions(flags), run);
}

function runOf(flags: ServerFlags): ServerRun {
  const { rpcbind, logFormat, audit } = flags;
  return { rpcbind: rpcbind === true, http: httpSettings(flags), logFormat, audit };
}

/** Adds the flags for disaster recovery. */
function addRecovery(program: Command): Command {
  return program
    .option(
      "--restore <path>",
      "start a new cluster from a backup (kv_client snapshot save) or from a surviving server's data directory; all servers must restore the same data",
    )
    .option(
      "--keep-revisions",
      "with --restore: continue from the backup's last revision; revisions and fencing tokens issued after the backup will be reused",
    )
    .option("--inspect", "print the last log entry and the feature level of --data-dir, and exit")
    .option("--salvage <file>", "write everything in --data-dir to a backup file for --restore, and exit");
}

/** Adds the flags for HTTP and logging. */
function addMonitoring(program: Command): Command {
  return program
    .option(
      "--http <[host:]port>",
      "serve the status page, Prometheus metrics (/metrics) and health checks (/livez, /readyz)",
    )
    .option(
      "--http-data",
      "also serve the read-write HTTP API (/v1) and the key browser (/keys) on the --http port",
    )
    .option(
      "--http-allow-plain",
      "accept plain HTTP as well as HTTPS on the --http port while migrating to TLS; needs --certs and --insecure",
    )
    .option("--http-names <list>", "additional host names that --http accepts over plain HTTP")
    .option(
      "--http-origins <list>",
      "origins whose web pages may use the HTTP API (CORS), such as https://app.example.com",
    )
    .addOption(
      new Option(
        "--log-format <format>",
        "format of the log on standard error; timed adds a timestamp and a level to each line",
      )
        .choices(LOG_FORMATS)
        .default("text"),
    );
}

/** Adds the flags for timeouts and limits. */
function addLimits(program: Command): Command {
  return program
    .option(
      "--heartbeat-ms <number>",
      "interval between an idle leader's heartbeats",
      integerParser(10, 60_000),
      DEFAULT_HEARTBEAT_MS,
    )
    .option(
      "--election-timeout-ms <number>",
      "time without contact with the leader before a follower starts an election (default: adaptive, up to 1000)",
      integerParser(50, 600_000),
    )
    .option(
      "--request-timeout-ms <number>",
      "maximum time to respond to a request",
      integerParser(10, 600_000),
      DEFAULT_REQUEST_TIMEOUT_MS,
    )
    .option(
      "--max-connections <number>",
      "maximum number of client connections",
      integerParser(1, CONNECTIONS_MAX),
      4_096,
    )
    .option(
      "--max-value-bytes <number>",
      "maximum size of a value",
      integerParser(1, KV_VALUE_MAX),
      KV_VALUE_MAX,
    )
    .option(
      "--log-retain-mib <number>",
      "MiB of log to keep for a server that is down; a server that falls further behind receives a snapshot",
      integerParser(1, LOG_RETAIN_MIB_MAX),
      DEFAULT_LOG_RETAIN_MIB,
    )
    .option(
      "--key-memory-mib <number>",
      "MiB of memory for keys and their history (default: half of the server's memory)",
      integerParser(16, KEY_MEMORY_MIB_MAX),
    )
    .option(
      "--disk-reserve-mib <number>",
      "MiB of disk space that puts must leave for deletes (default: 44 to 300, depending on the number of keys, and at most 60% of the volume)",
      integerParser(0, DISK_RESERVE_MIB_MAX),
    );
}

const HELP = `
Tests against a temporary server, which they find through SUNDIAL_SERVERS:
  kv_server --dev -- pytest

Three servers on one machine:
  kv_server --id=1 --port=9001 --peers=localhost:9001,localhost:9002,localhost:9003
  kv_server --id=2 --port=9002 --peers=localhost:9001,localhost:9002,localhost:9003
  kv_server --id=3 --port=9003 --peers=localhost:9001,localhost:9002,localhost:9003

The first of three machines, with certificates created by kv_client cert:
  kv_server --id=1 --port=9001 --host=db1 --peers=db1:9001,db2:9001,db3:9001 --certs=/etc/sundial

A fourth server, after "kv_client member add localhost:9004" has given it the id 4:
  kv_server --id=4 --port=9004 --join=localhost:9001,localhost:9002,localhost:9003

A command line that keeps working after the machine's disk is replaced:
  kv_server --id=auto --port=9001 --host=db1 --peers=db1:9001,db2:9001,db3:9001 --certs=/etc/sundial --data-dir=/var/lib/sundial

A gateway that stores its data in an etcd cluster:
  kv_server --engine=etcd --etcd=http://localhost:2379 --port=9001

Exit codes:
  0 stopped by a signal
  1 internal error
  2 invalid usage
  3 cannot listen, or the certificate is not valid yet
  4 the servers disagree on the members or their data directories, or started from different snapshots
  5 the data directory is in use
  6 the data directory or the --restore file is damaged, or the data differs from the majority's
  7 the disk failed
  8 registration with rpcbind failed
  9 the server was removed from its cluster`;

/** Runs a server until it is told to stop; sets the exit code of the process. */
export async function runServer(argv: readonly string[]): Promise<void> {
  endWithHelpReader();
  const program = buildServerProgram(serve).exitOverride();
  try {
    await parseCommandLine(program, argv.slice(2), OVERRIDABLE);
  } catch (error) {
    exitWith(
      error instanceof CommanderError ? usageError(program, error) : toServerError(error, "kv_server"),
    );
  }
}

/** Converts commander's error to a one-line usage error. */
function usageError(program: Command, error: CommanderError): KvServerError {
  return new KvServerError("USAGE", usageText({ message: withSuggestion(program, error) }, "kv_server"));
}

function certsOption(): Option {
  const option = new Option(
    "--certs <directory>",
    "directory of TLS certificates (see kv_client cert); encrypts all connections and requires client certificates",
  );
  // An empty variable counts as unset, because Docker Compose passes undefined variables as empty strings.
  return process.env["SUNDIAL_CERTS"] === "" ? option : option.env("SUNDIAL_CERTS");
}
