import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type KvServerStatus, KvV1Client } from "../../../src/kv/gen/kv.ts";
import type { TransportFactory } from "../../../src/kv/index.ts";
import { type ClientTransport, RpcClient } from "../../../src/oncrpc/index.ts";
import type { End } from "../../support/child-programs.ts";
import { eventually, HopelessError } from "../../support/eventually.ts";
import { MemoryCgroup } from "../../support/memory-cgroup.ts";
import { anonymousBytes } from "../../support/process-memory.ts";
import type { KvServerOptions } from "../../support/real-server.ts";
import type { RestartableServer } from "../../support/restartable-server.ts";
import { MIB, PeakMemory } from "./peak-memory.ts";

const STATUS_TIMEOUT_MS = 10_000;
const STOP_TIMEOUT_MS = 30_000;
/** A server with 20 million keys needs about a minute on an idle machine. */
const START_TIMEOUT_MS = 300_000;

/** The build that is tested, and what it runs on. */
export interface Subject {
  /** A checkout with a built `dist/`. */
  readonly root: string;
  /** The Node.js program. */
  readonly node: string;
  /** Infinity for no limit. */
  readonly memoryMib: number;
  /** Whether the limit is set on the parent of the server's cgroup. */
  readonly isLimitOnParent?: boolean;
}

export type StopSignal = "SIGTERM" | "SIGKILL";

/** Creates a member or a gateway. */
export type CreateServer = (options: KvServerOptions) => RestartableServer;

export interface LimitedServerOptions {
  readonly name: string;
  readonly subject: Subject;
  readonly port: number;
  readonly httpPort: number;
  readonly flags: readonly string[];
  readonly create: CreateServer;
  readonly transport: TransportFactory;
  /** Called when the process ends without having been stopped, or fails while it stops. */
  readonly onFailure: (error: Error) => void;
}

/** A member or a gateway in a memory cgroup of its own. It can be stopped and started again. */
export class LimitedServer {
  readonly name: string;
  readonly port: number;
  readonly address: string;
  readonly httpPort: number;
  readonly transport: ClientTransport;
  readonly peak: PeakMemory = new PeakMemory();
  private readonly options: LimitedServerOptions;
  private readonly group: MemoryCgroup;
  private readonly server: RestartableServer;
  private state: "stopped" | "running" | "removed" = "stopped";

  constructor(options: LimitedServerOptions) {
    this.options = options;
    this.name = options.name;
    this.port = options.port;
    this.address = `127.0.0.1:${options.port}`;
    this.httpPort = options.httpPort;
    this.transport = options.transport({ host: "127.0.0.1", port: options.port });
    this.group = new MemoryCgroup(options.subject.memoryMib * MIB, options.subject.isLimitOnParent);
    this.server = options.create({
      port: options.port,
      flags: [`--http=${options.httpPort}`, "--http-data", "--log-format=timed", ...options.flags],
      wrapper: this.group.wrap([]),
      node: options.subject.node,
      executable: join(options.subject.root, "bin", "kv_server"),
    });
  }

  get isRunning(): boolean {
    return this.state === "running";
  }

  get pid(): number {
    return this.server.program.pid;
  }

  /** The standard error of all runs. */
  get log(): string {
    return this.server.runs.map((run, at) => `--- start ${at + 1}\n${run.stderr()}`).join("");
  }

  get anonymousMib(): number {
    return this.isRunning ? Math.round(anonymousBytes(this.server.program.pid) / MIB) : 0;
  }

  /** The bytes that the current process has read from sockets and files. */
  get bytesRead(): number {
    return Number(/^rchar: (\d+)$/m.exec(readFileSync(`/proc/${this.server.program.pid}/io`, "utf8"))![1]);
  }

  /** Starts the server, and waits until it responds. */
  async start(): Promise<void> {
    if (this.state !== "stopped") throw new Error(`${this.name} cannot start, because it is ${this.state}`);
    this.server.start();
    const { program } = this.server;
    this.state = "running";
    this.peak.follow(program.pid);
    void program.ended.then((end) => this.onEnd(end));
    await eventually(`${this.name} responds after its start`, () => this.status(), START_TIMEOUT_MS);
  }

  async stop(signal: StopSignal): Promise<void> {
    if (!this.isRunning) return;
    this.state = "stopped";
    const { code } = await this.server.killWithin(STOP_TIMEOUT_MS, signal);
    if (signal === "SIGTERM" && code !== 0) throw new Error(`${this.name} did not stop cleanly on SIGTERM`);
  }

  signal(signal: "SIGSTOP" | "SIGCONT"): void {
    this.server.signal(signal);
  }

  evictCache(): void {
    this.group.evictCache();
  }

  /** Requests the status on a new connection. */
  async status(): Promise<KvServerStatus> {
    if (!this.isRunning) throw new HopelessError(`${this.name} is not running`);
    const rpc = new RpcClient(this.transport, {
      timeoutMs: STATUS_TIMEOUT_MS,
      connectTimeoutMs: STATUS_TIMEOUT_MS,
    });
    return (await new KvV1Client(rpc).status().finally(() => rpc.close())).status;
  }

  /** Kills the server for good, and removes its cgroup. */
  async remove(): Promise<void> {
    this.state = "removed";
    if (this.server.hasStarted) await this.server.kill("SIGKILL");
    this.group.remove();
  }

  /** Samples the running process until the result is stopped. */
  peakFromNow(): PeakMemory {
    const peak = new PeakMemory();
    peak.follow(this.server.program.pid);
    return peak;
  }

  private onEnd({ code, signal }: End): void {
    this.peak.stop();
    if (this.state === "removed") return;
    const wasRunning = this.isRunning;
    this.state = "stopped";
    if (this.group.kills() > 0)
      this.options.onFailure(new Error(`${this.name} was killed for lack of memory`));
    else if (wasRunning) this.options.onFailure(new Error(`${this.name} exited with ${signal ?? code}`));
  }
}
