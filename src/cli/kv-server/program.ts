import { Command, CommanderError, InvalidArgumentError, Option } from "commander";
import { sendLogTo } from "../../base/debug-log.ts";
import { describeSystemError } from "../../base/system-error.ts";
import { SOFTWARE } from "../../base/version.ts";
import { KvServerError, type KvServerErrorCode } from "../../kv/errors.ts";
import type { EtcdGateway, EtcdGatewayOptions } from "../../kv/etcd/gateway.ts";
import type { EtcdEvent } from "../../kv/etcd/health.ts";
import { newObservation, type Observation } from "../../kv/front/client-port.ts";
import { realClock } from "../../kv/front/real-ports.ts";
import { KV_VALUE_MAX, KvSeverity } from "../../kv/gen/kv.ts";
import { removedError } from "../../kv/members/identity.ts";
import type { ServerEvent } from "../../kv/server/events.ts";
import { PeerNews } from "../../kv/server/peer-news.ts";
import { KvServer, type KvServerOptions } from "../../kv/server/server.ts";
import { toServerError } from "../../kv/server/to-server-error.ts";
import { ARENA_LIMIT_BYTES } from "../../kv/store/index/ref.ts";
import type { HostPort } from "../../oncrpc/index.ts";
import { endWithHelpReader } from "../help-output.ts";
import { sayLine } from "../operator-output.ts";
import { RpcbindListing } from "../rpcbind-ts/listing.ts";
import { onStop } from "../signals.ts";
import { usageText, withSuggestion } from "../usage-text.ts";
import { Audit } from "./audit.ts";
import { callLog, describeSlowCall } from "./call-log.ts";
import { certsOption } from "./certs-option.ts";
import { addEtcdFlags, requireFlagsOf } from "./etcd-options.ts";
import { describeEvent, severityOf } from "./event-text.ts";
import { allowHeapGrowth } from "./heap-growth.ts";
import { newApi, openSite, parseHttp, whereText } from "./http-option.ts";
import { LOG_FORMATS, type LogFormat, ServerLog } from "./server-log.ts";
import { gatewayOptions, type ServerFlags, serverOptions } from "./server-options.ts";
import { tellServiceManager } from "./service-manager.ts";

/** Exit codes of `kv_server`; `docs/kv_server.md` lists them for operators. */
export const SERVER_EXIT_CODES: Readonly<Record<KvServerErrorCode, number>> = {
  INTERNAL: 1,
  USAGE: 2,
  CANNOT_LISTEN: 3,
  DISAGREEMENT: 4,
  IN_USE: 5,
  DAMAGED: 6,
  DISK_FAILED: 7,
  NOT_REGISTERED: 8,
  REMOVED: 9,
};

const CONNECTIONS_MAX = 65_535;
/**
 * The log covers some minutes of writing, so a restarted server finds everything that it has missed in the
 * logs of the others.
 */
const KEY_MEMORY_MIB_MAX = ARENA_LIMIT_BYTES / 2 ** 20;
const LOG_RETAIN_MIB = 256;
const LOG_RETAIN_MIB_MAX = 1 << 20;

type EngineOptions = Omit<KvServerOptions, "onEvent"> | Omit<EtcdGatewayOptions, "onEvent">;

/** What `kv_server` does besides being a server. */
export interface ServerRun {
  /** Registers the server with the rpcbind of this machine, while it runs. */
  readonly rpcbind: boolean;
  /** Where it can be looked at. */
  readonly http: HostPort | undefined;
  /** Keys are served there too, also under these names; undefined: they are not. */
  readonly httpNames: readonly string[] | undefined;
  readonly logFormat: LogFormat;
  readonly audit: string | undefined;
}

function wholeNumber(least: number, most: number): (text: string) => number {
  return (text) => {
    const value = /^[0-9]{1,9}$/.test(text) ? Number(text) : Number.NaN;
    if (value >= least && value <= most) return value;
    throw new InvalidArgumentError(`It must be a whole number from ${least} to ${most}.`);
  };
}

/** @param start  called with the checked flags */
export function buildServerProgram(
  start: (options: EngineOptions, run: ServerRun) => Promise<void>,
): Command {
  const program = new Command("kv_server")
    .description(
      "Runs one server of Sundial, a replicated key-value store that speaks ONC RPC (see idl/kv.x).",
    )
    .version(SOFTWARE)
    .option(
      "--id <number>",
      "number of this server, which no other server of the cluster has; auto: the cluster says it, by this server's address",
      (text: string) => (text === "auto" ? text : wholeNumber(1, 999_999_999)(text)),
    )
    .option("--port <number>", "TCP port for clients and for the other servers", wholeNumber(1, 65_535))
    .option(
      "--peers <list>",
      "the servers of the cluster, with or without this one: host:port,… or id@host:port,…; without it, a cluster of one",
    )
    .option(
      "--join <list>",
      "some members of the cluster to which kv_client member add has added this server: host:port,…",
    )
    .option(
      "--host <address>",
      "address to listen on",
      // Brackets belong to an IPv6 address that has a port behind it.
      (host: string) => host.replace(/^\[(.*)\]$/, "$1"),
      "localhost",
    )
    .option(
      "--advertise <host:port>",
      "address at which the other servers reach this one (default: --host and --port)",
    )
    .option(
      "--data-dir <directory>",
      "directory for the data of this server (default: ./kv_data/server-<id>)",
    )
    .option(
      "--restore <path>",
      "start a new cluster from a file of kv_client snapshot save, or from the data directory of a server that has outlived its cluster; give all its servers the same",
    )
    .option(
      "--keep-revisions",
      "with --restore: continue where the file ends, and give later revisions and tickets again",
    );
  return addOutlook(addLimits(addEtcdFlags(program)))
    .option(
      "--accept-loss",
      "start although the end of the log is lost, and rely on the rest; see docs/troubleshooting.md",
    )
    .option("--accept-network-disk", "keep the data on a network file system; see docs/operations.md")
    .addOption(certsOption())
    .option(
      "--insecure",
      "take calls in plain text: on an address that others can reach, or beside --certs while a cluster changes over",
    )
    .option(
      "--audit <file>",
      "add a line to this file for each write, and for each call that is denied; - is standard output",
    )
    .option("--rpcbind", "register with the rpcbind of this machine; works for one server on a machine")
    .addHelpText("after", HELP)
    .allowExcessArguments(false)
    .configureOutput({ outputError: () => {} })
    .action((flags: ServerFlags) => {
      requireFlagsOf(flags.engine, program);
      const run = runOf(flags);
      return start(flags.engine === "etcd" ? gatewayOptions(flags) : serverOptions(flags), run);
    });
}

function runOf({
  http,
  httpData,
  httpNames,
  insecure,
  certs,
  rpcbind,
  logFormat,
  audit,
}: ServerFlags): ServerRun {
  if (httpData === true && http === undefined)
    throw new KvServerError("USAGE", "--http-data needs a port: add --http=9101");
  if (httpNames !== undefined && httpData !== true)
    throw new KvServerError("USAGE", "--http-names needs --http-data");
  const isOpen = insecure === true || certs !== undefined;
  return {
    rpcbind: rpcbind === true,
    http: http === undefined ? undefined : parseHttp(http, isOpen),
    httpNames:
      httpData === true
        ? (httpNames?.split(",") ?? []).map((name) => name.trim().replace(/:\d+$/, ""))
        : undefined,
    logFormat,
    audit,
  };
}

/** How it can be seen what the server does. */
function addOutlook(program: Command): Command {
  return program
    .option(
      "--http <[host:]port>",
      "show how the cluster is doing: a page for people, /metrics for Prometheus, /livez, /readyz",
    )
    .option(
      "--http-data",
      "also serve the keys there, to read and write: /v1/keys for curl, /keys for people",
    )
    .option("--http-names <list>", "further host names under which --http-data answers without --certs")
    .addOption(
      new Option("--log-format <format>", "how lines on standard error look: timed has time and level")
        .choices(LOG_FORMATS)
        .default("text"),
    );
}

/** Times, sizes and numbers, all with defaults. */
function addLimits(program: Command): Command {
  return program
    .option(
      "--heartbeat-ms <number>",
      "time between two heartbeats of an idle leader",
      wholeNumber(10, 60_000),
      100,
    )
    .option(
      "--election-timeout-ms <number>",
      "silence of the leader after which the others elect a new one",
      wholeNumber(50, 600_000),
      1_000,
    )
    .option(
      "--request-timeout-ms <number>",
      "time within which every call is answered",
      wholeNumber(10, 600_000),
      3_000,
    )
    .option(
      "--max-connections <number>",
      "most connections of clients at a time",
      wholeNumber(1, CONNECTIONS_MAX),
      4_096,
    )
    .option(
      "--max-value-bytes <number>",
      "largest value that is accepted",
      wholeNumber(1, KV_VALUE_MAX),
      KV_VALUE_MAX,
    )
    .option(
      "--log-retain-mib <number>",
      "MiB of log to keep for a server that is down; a server that has missed more gets a snapshot",
      wholeNumber(1, LOG_RETAIN_MIB_MAX),
      LOG_RETAIN_MIB,
    )
    .option(
      "--key-memory-mib <number>",
      "MiB of memory for keys and their history (default: half of the machine's memory)",
      wholeNumber(16, KEY_MEMORY_MIB_MAX),
    );
}

const HELP = `
Three servers on one machine:
  kv_server --id=1 --port=9001 --peers=localhost:9001,localhost:9002,localhost:9003
  kv_server --id=2 --port=9002 --peers=localhost:9001,localhost:9002,localhost:9003
  kv_server --id=3 --port=9003 --peers=localhost:9001,localhost:9002,localhost:9003

The first of three machines, with certificates of kv_client cert:
  kv_server --id=1 --port=9001 --host=db1 --peers=db1:9001,db2:9001,db3:9001 --certs=/etc/sundial

A fourth server, after "kv_client member add localhost:9004" has given it the id 4:
  kv_server --id=4 --port=9004 --join=localhost:9001,localhost:9002,localhost:9003

One command line for the life of a machine, also after its disk was replaced:
  kv_server --id=auto --port=9001 --host=db1 --peers=db1:9001,db2:9001,db3:9001 --certs=/etc/sundial --data-dir=/var/lib/sundial

In front of an etcd cluster, without data of its own:
  kv_server --engine=etcd --etcd=http://localhost:2379 --port=9001

Exit codes:
  0 stopped by a signal
  1 internal error
  2 wrong usage
  3 cannot listen
  4 the servers disagree on the members, or started from different snapshots
  5 the data directory is in use
  6 the data directory or the --restore file is damaged, or most servers have another store
  7 the disk failed
  8 rpcbind does not register the server
  9 the server was removed from its cluster`;

/** Runs a server until it is told to stop; sets the exit code of the process. */
export async function runServer(argv: readonly string[]): Promise<void> {
  endWithHelpReader();
  const program = buildServerProgram(serve).exitOverride();
  try {
    await program.parseAsync(argv);
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return;
    exitWith(
      error instanceof CommanderError ? usageError(program, error) : toServerError(error, "kv_server"),
    );
  }
}

/** One line from what commander has to say. */
function usageError(program: Command, error: CommanderError): KvServerError {
  return new KvServerError("USAGE", usageText({ message: withSuggestion(program, error) }, "kv_server"));
}

async function serve(options: EngineOptions, run: ServerRun): Promise<void> {
  const { rpcbind, http, httpNames } = run;
  const { observation, log } = observationAndLog(options, run.logFormat);
  const say = (text: string): void => log.say({ text });
  const audit = openAudit(run.audit, log);
  sendLogTo(sayLine);
  // The reader of the messages may go away. That is no reason to stop.
  process.stderr.on("error", () => {});
  const fail = (error: unknown): never => {
    const failure = toServerError(error, "dataDir" in options ? options.dataDir : "kv_server");
    if (failure.code === "USAGE") exitWith(failure);
    log.say({ text: failure.message, severity: KvSeverity.KV_ERROR, event: "failed" });
    process.exit(SERVER_EXIT_CODES[failure.code]);
  };
  const onEvent = (event: ServerEvent | EtcdEvent): void => {
    if (event.kind === "failed") fail(event.error);
    else if (event.kind === "removed") void leave();
    else if (event.kind === "identified") log.server = event.server;
    else if (event.kind === "leasesExpired") audit?.expired(event);
    else log.say({ text: describeEvent(event), severity: severityOf(event), event: event.kind });
  };
  const listing = new RpcbindListing(say);
  const api = http && httpNames && (await newApi(http, httpNames, options, onEvent));
  const site = http && (await openSite(http, options.certs?.directory, api, onEvent).catch(fail));
  let server: KvServer | EtcdGateway | undefined;
  let news: PeerNews | undefined;
  let isStopping = false;
  const close = async (): Promise<void> => {
    isStopping = true;
    news?.stop();
    site?.leave();
    await Promise.all([api?.leave(), listing.end()]);
    // A server that is not up yet has nothing to hand over: it is only interrupted while it reads its files.
    await server?.stop().catch(fail);
    await audit?.close();
  };
  const leave = async (): Promise<void> => {
    if (isStopping) return;
    await close();
    fail(removedError());
  };
  // A terminal, npm and a parent process may each pass on the same Ctrl-C.
  const stop = async (signal: NodeJS.Signals): Promise<void> => {
    if (isStopping) return;
    say(`stopping on ${signal}`);
    tellServiceManager("STOPPING=1", say);
    await close();
    say("stopped");
    process.exit(0);
  };
  onStop(stop);
  const guards = [...callLog(), ...(audit === undefined ? [] : [audit])];
  server = await startEngine({ ...options, guards, observation, onEvent }).catch(fail);
  if (audit !== undefined) audit.port = server.port;
  news = new PeerNews(server.port.monitor, realClock, onEvent);
  site?.show(server.port.monitor);
  api?.open(server.port);
  tellServiceManager("READY=1", say);
  void allowHeapGrowth();
  if (http !== undefined) say(whereText(http, options.certs?.directory, api !== undefined));
  if (!rpcbind || isStopping) return;
  await listing.begin(server.port.address!).catch(async (error: unknown) => {
    isStopping = true;
    await server.stop().catch(fail);
    fail(error);
  });
}

function observationAndLog(
  options: EngineOptions,
  format: LogFormat,
): { observation: Observation; log: ServerLog } {
  const observation = newObservation((call) =>
    log.say({ text: describeSlowCall(call), event: "slowCall", isPrivate: true }),
  );
  const server = "id" in options ? (options.isIdAutomatic ? null : options.id) : 0;
  const log = new ServerLog(server, format, realClock, sayLine, observation.journal);
  return { observation, log };
}

function openAudit(path: string | undefined, log: ServerLog): Audit | undefined {
  if (path === undefined) return undefined;
  try {
    return new Audit(path, (text) => log.say({ text, severity: KvSeverity.KV_ERROR, event: "audit" }));
  } catch (error) {
    throw new KvServerError(
      "USAGE",
      `--audit=${path} cannot be opened: ${describeSystemError(error)}`,
      error,
    );
  }
}

async function startEngine(options: KvServerOptions | EtcdGatewayOptions): Promise<KvServer | EtcdGateway> {
  if (!("etcd" in options)) return KvServer.start(options);
  const { EtcdGateway } = await import("../../kv/etcd/gateway.ts");
  return EtcdGateway.start(options);
}

/** Ends the process at once, before there is a server. */
function exitWith(error: KvServerError): never {
  sayLine(`kv_server: ${error.message}`);
  process.exit(SERVER_EXIT_CODES[error.code]);
}
