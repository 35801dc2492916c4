import { sendLogTo } from "../../base/debug-log.ts";
import { describeSystemError } from "../../base/system-error.ts";
import type { EtcdGateway, EtcdGatewayOptions } from "../../kv/etcd/gateway.ts";
import type { OnEvent, ServerEvent } from "../../kv/events/events.ts";
import { lineOf } from "../../kv/events/events.ts";
import { Audit } from "../../kv/front/audit/audit.ts";
import { newObservation, type Observation } from "../../kv/front/client-port.ts";
import type { HttpDenial } from "../../kv/front/http/server.ts";
import { ProcessAccount } from "../../kv/front/process-account.ts";
import { realClock } from "../../kv/front/real-ports.ts";
import { KvSeverity } from "../../kv/gen/kv.ts";
import { removedError } from "../../kv/native/members/identity.ts";
import { PeerNews } from "../../kv/native/process/peer-news.ts";
import { KvServer, type KvServerOptions } from "../../kv/native/process/server.ts";
import { toServerError } from "../../kv/native/process/to-server-error.ts";
import { stopOnViolation } from "../../kv/platform/invariant.ts";
import type { MemoryAccount } from "../../kv/platform/memory-account.ts";
import { KvServerError } from "../../kv/platform/server-error.ts";
import { sayLine } from "../operator-output.ts";
import { NATIVE_BYTES } from "../policy.ts";
import { RpcbindListing } from "../rpcbind-ts/listing.ts";
import { onStop } from "../signals.ts";
import type { Allocator } from "./allocator.ts";
import { loadGlibc, tuneAllocator } from "./allocator.ts";
import type { ProcessHeap } from "./buffer-collection.ts";
import { collectBuffersEarly, processHeap } from "./buffer-collection.ts";
import { callLog, describeSlowCall } from "./call-log.ts";
import { exitWith, SERVER_EXIT_CODES } from "./exit.ts";
import { releaseFreePages } from "./garbage-limit.ts";
import { limitHeapGrowth } from "./heap-growth.ts";
import { type HttpSettings, newApi, openSite, whereText } from "./http-option.ts";
import { returnFreeMemory } from "./memory-return.ts";
import { type LogFormat, ServerLog } from "./server-log.ts";
import { tellServiceManager } from "./service-manager.ts";
import { limitSocketBuffers, SLOW_PEERS_RESET } from "./socket-buffers.ts";

export type EngineOptions = Omit<KvServerOptions, "onEvent"> | Omit<EtcdGatewayOptions, "onEvent">;

/** The options of the process that do not belong to the storage engine. */
export interface ServerRun {
  /** Registers the server with the rpcbind of this machine, while it runs. */
  readonly rpcbind: boolean;
  readonly http: HttpSettings | undefined;
  readonly logFormat: LogFormat;
  readonly audit: string | undefined;
  /** True for `--dev`. Only warnings and errors are printed, and the caller handles the stop signals. */
  readonly isDev?: boolean;
}

export interface RunningServer {
  /** Stops the server, but does not exit the process. */
  close(): Promise<void>;
}

/** Starts the server, logs its events, and exits the process on a signal or a fatal error. */
export async function serve(options: EngineOptions, run: ServerRun): Promise<RunningServer> {
  const { rpcbind, http } = run;
  const { observation, log } = observationAndLog(options, run);
  const say = (text: string): void => log.say({ text });
  const audit = openAudit(run.audit, log, observation);
  logToStandardError();
  const fail = (error: unknown): never => exitAfter(error, options, log);
  stopOnViolation(fail);
  const onEvent = (event: ServerEvent): void => {
    if (event.kind === "failed") fail(event.error);
    else if (event.kind === "removed") void leave();
    else if (event.kind === "identified") log.server = event.server;
    else if (event.kind === "leasesExpired") audit?.expired(event);
    else log.say(lineOf(event));
  };
  const listing = new RpcbindListing(say);
  const api = http?.hasApi ? await newApi(options.connectionsLimit, onEvent) : undefined;
  const onDenied = (denial: HttpDenial): void => audit?.deniedOverHttp(denial);
  let server: KvServer | EtcdGateway | undefined;
  const memory = new ProcessAccount("etcd" in options ? "gateway" : "native");
  limitSocketBuffers(memory, () => onEvent({ kind: "finding", message: SLOW_PEERS_RESET }));
  const observed = { ...options, observation, memory };
  const site =
    http && (await openSite(http, observed, api, onEvent, onDenied, () => server?.port).catch(fail));
  let news: PeerNews | undefined;
  let isStopping = false;
  const close = async (): Promise<void> => {
    isStopping = true;
    news?.stop();
    site?.leave();
    await Promise.all([api?.leave(), listing.end()]);
    // `server` is undefined during startup. Exiting is then safe, because there is no leadership to hand over yet.
    await server?.stop().catch(fail);
    await audit?.close();
  };
  const leave = async (): Promise<void> => {
    if (isStopping) return;
    await close();
    fail(removedError());
  };
  // Only the first signal starts the shutdown, because a terminal, npm and a parent may each forward the same Ctrl-C.
  const stop = async (signal: NodeJS.Signals): Promise<void> => {
    if (isStopping) return;
    say(`stopping on ${signal}`);
    tellServiceManager("STOPPING=1", say);
    await close();
    say("stopped");
    process.exit(0);
  };
  if (!run.isDev) onStop(stop);
  const guards = [...callLog(), ...(audit === undefined ? [] : [audit])];
  const reservedFiles = api?.connectionsLimit.limit ?? 0;
  const heapGrowth = await tuneMemory(memory, onEvent);
  server = await startEngine({ ...observed, reservedFiles, guards, onEvent }).catch(fail);
  audit?.attach(server.port);
  news = new PeerNews(server.port.monitor, realClock, onEvent);
  server.port.resources.add(site?.gauges);
  site?.show(server.port.monitor);
  api?.open(server.port);
  tellServiceManager("READY=1", say);
  heapGrowth?.adaptToLoad();
  if (http !== undefined) say(whereText(http, options.certs));
  if (rpcbind && !isStopping)
    await listing.begin(server.port.address!).catch(async (error: unknown) => {
      isStopping = true;
      await server.stop().catch(fail);
      fail(error);
    });
  return { close };
}

function logToStandardError(): void {
  sendLogTo(sayLine);
  // Ignore write errors, so that the server keeps running if the reader of standard error exits.
  process.stderr.on("error", () => {});
}

/** Adapts the allocator and V8's garbage collection to a server. See `limitHeapGrowth` for when to call it. */
async function tuneMemory(memory: MemoryAccount, onEvent: OnEvent): ReturnType<typeof limitHeapGrowth> {
  const heap = await processHeap();
  returnFreeMemory(memory, heap, openAllocator(memory, heap, onEvent), realClock);
  collectBuffersEarly(heap);
  releaseFreePages(memory, heap, realClock);
  return limitHeapGrowth();
}

/** Returns undefined where the allocator is not glibc's, or cannot be called. */
function openAllocator(memory: MemoryAccount, heap: ProcessHeap, onEvent: OnEvent): Allocator | undefined {
  try {
    const glibc = loadGlibc();
    return glibc && tuneAllocator(glibc, memory.plan.totalBytes, process.env);
  } catch (error) {
    onEvent({ kind: "allocatorKeepsMemory", problem: (error as Error).message.split("\n")[0]! });
    memory.measureRuntime = () => NATIVE_BYTES + heap.pageBytes() + heap.bufferBytes();
    return undefined;
  }
}

/** Logs a fatal error, and exits at once with its code. */
function exitAfter(error: unknown, options: EngineOptions, log: ServerLog): never {
  const failure = toServerError(error, "dataDir" in options ? options.dataDir : "kv_server");
  if (failure.code === "USAGE") exitWith(failure);
  log.say({ text: failure.message, severity: KvSeverity.KV_ERROR, event: "failed" });
  process.exit(SERVER_EXIT_CODES[failure.code]);
}

function observationAndLog(
  options: EngineOptions,
  { logFormat, isDev = false }: ServerRun,
): { observation: Observation; log: ServerLog } {
  const observation = newObservation((call) =>
    log.say({ text: describeSlowCall(call), event: "slowCall", isPrivate: true }),
  );
  const server = "id" in options ? (options.isIdAutomatic ? null : options.id) : 0;
  const log = new ServerLog(server, logFormat, realClock, sayLine, observation.journal);
  log.isQuiet = isDev;
  return { observation, log };
}

function openAudit(path: string | undefined, log: ServerLog, { meters }: Observation): Audit | undefined {
  if (path === undefined) return undefined;
  try {
    return new Audit(
      path,
      (problem) =>
        log.say({
          text: `--audit=${path} cannot be written: ${problem}`,
          severity: KvSeverity.KV_ERROR,
          event: "audit",
        }),
      () => meters.droppedAuditLines++,
    );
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
