import { type ChildProcess, fork } from "node:child_process";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { readLines } from "../base/read-lines.ts";
import { resolverFlags } from "../base/resolver-flags.ts";
import { describeSystemError } from "../base/system-error.ts";
import type { StartMessage } from "../cli/embedded-server.ts";
import { SERVER_EXIT_CODES } from "../cli/kv-server/exit.ts";
import type { KvServerErrorCode } from "../kv/platform/server-error.ts";
import { EmbeddedServerError } from "./errors.ts";
import type { ServerLogEntry } from "./options.ts";

const STOP_TIMEOUT_MS = 30_000;
/** The number of characters of unstructured output to keep for an error message. */
const OUTPUT_LIMIT = 4_096;
/** The prefix of the errors that `kv_server` prints outside its log. */
const ERROR_PREFIX = "kv_server: ";

/** The application's variables that a server must not inherit: loaders, debugger, systemd and client certificate. */
const HIDDEN_VARIABLES: NodeJS.ProcessEnv = {
  NODE_OPTIONS: undefined,
  NODE_V8_COVERAGE: undefined,
  WATCH_REPORT_DEPENDENCIES: undefined,
  NOTIFY_SOCKET: undefined,
  SUNDIAL_CERTS: undefined,
};

export interface ProcessOptions extends StartMessage {
  readonly cwd: string;
  /** The value of `SUNDIAL_PRIVATE_PORT`. */
  readonly privatePort: number | undefined;
  readonly onLog: (entry: ServerLogEntry) => void;
  readonly onError: (error: EmbeddedServerError) => void;
}

/** One run of `kv_server` in a child process. */
export class ServerProcess {
  /** Resolves when the server listens. Rejects if the process ends first. */
  readonly started: Promise<void>;
  /** The reason why the process ended, unless it ended as requested. */
  error: EmbeddedServerError | undefined;
  private readonly child: ChildProcess;
  private readonly ended: Promise<void>;
  private state: "starting" | "running" | "stopping" | "ended" = "starting";
  private fatalMessage: string | undefined;
  private output = "";

  constructor({ args, temporaryDirectory, cwd, privatePort, onLog, onError }: ProcessOptions) {
    const child = fork(programPath(), {
      cwd,
      env: { ...environmentFor(args), SUNDIAL_PRIVATE_PORT: privatePort?.toString() },
      execArgv: resolverFlags(),
      stdio: ["ignore", "ignore", "pipe", "ipc"],
      // Detach the server, so that Ctrl-C reaches only the application, which may need the server while it shuts down.
      detached: true,
    });
    this.child = child;
    child.on("error", (error) => {
      this.fatalMessage = `cannot run ${process.execPath} in ${cwd}: ${describeSystemError(error)}`;
    });
    this.ended = new Promise((resolve) => {
      child.once("close", (exitCode, signal) => {
        const isUnexpected = this.state === "running";
        this.error ??= this.errorOf(exitCode, signal);
        this.state = "ended";
        resolve();
        if (isUnexpected) onError(this.error!);
      });
    });
    this.started = new Promise((resolve, reject) => {
      child.once("message", () => {
        if (this.state !== "starting") return;
        this.state = "running";
        resolve();
      });
      child.once("close", () => reject(this.error ?? stoppedWhileStarting()));
    });
    if (child.pid === undefined) return;
    readLines(child.stderr!, (line) => onLog(this.readLine(line)));
    const message: StartMessage = { args: [...args, "--log-format=json"], temporaryDirectory };
    // Ignore a failure to send. It means that the child process has ended, which the "close" event reports.
    child.send(message, () => {});
  }

  /** The process id, or undefined if the process has ended. */
  get pid(): number | undefined {
    return this.state === "ended" ? undefined : this.child.pid;
  }

  /**
   * Stops the process with SIGTERM, and kills it if it does not end in time.
   * @throws EmbeddedServerError if the shutdown was not clean. The process has ended in either case.
   */
  async stop(): Promise<void> {
    if (this.state === "ended") return;
    const timer = setTimeout(() => {
      this.error = new EmbeddedServerError(
        "TIMEOUT",
        `the server did not stop within ${STOP_TIMEOUT_MS} ms, and was killed`,
      );
      void this.kill();
    }, STOP_TIMEOUT_MS);
    await this.end("SIGTERM");
    clearTimeout(timer);
    // Throw the server's error, except for its removal from the cluster, which causes a clean shutdown.
    if (this.error !== undefined && this.error.code !== "REMOVED") throw this.error;
  }

  kill(): Promise<void> {
    return this.end("SIGKILL");
  }

  private end(signal: NodeJS.Signals): Promise<void> {
    if (this.pid !== undefined) {
      this.state = "stopping";
      this.child.kill(signal);
    }
    return this.ended;
  }

  private readLine(line: string): ServerLogEntry {
    const entry = parseLogLine(line);
    if (entry?.event === "failed") this.fatalMessage = entry.text;
    if (entry !== undefined) return entry;
    const isError = line.startsWith(ERROR_PREFIX);
    this.output = isError ? line.slice(ERROR_PREFIX.length) : `${this.output}\n${line}`.slice(-OUTPUT_LIMIT);
    return { time: new Date().toISOString(), level: isError ? "error" : "warning", server: null, text: line };
  }

  private errorOf(exitCode: number | null, signal: NodeJS.Signals | null): EmbeddedServerError | undefined {
    // Exit code 0 also means that a signal ended the server, because kv_server exits with 0 in no other case.
    if (exitCode === 0 || signal === "SIGKILL" || signal === "SIGTERM") {
      if (this.state === "stopping") return undefined;
      return new EmbeddedServerError(
        "KILLED",
        `server process ${this.child.pid} was ended by ${signal ?? "a signal"}`,
      );
    }
    const codes = Object.keys(SERVER_EXIT_CODES) as KvServerErrorCode[];
    const code = codes.find((name) => SERVER_EXIT_CODES[name] === exitCode) ?? "INTERNAL";
    const fallback = `server process ${this.child.pid} ended with ${signal ?? `exit code ${exitCode}`}`;
    return new EmbeddedServerError(code, this.fatalMessage ?? (this.output.trim() || fallback));
  }
}

function environmentFor(args: readonly string[]): NodeJS.ProcessEnv {
  // The thread pool gets the same size as in `bin/kv_server`.
  const environment: NodeJS.ProcessEnv = { UV_THREADPOOL_SIZE: "12", ...process.env, ...HIDDEN_VARIABLES };
  // Only an etcd gateway inherits NODE_EXTRA_CA_CERTS. Loading those CAs can take a quarter of the startup time, and a
  // cluster member trusts only the CAs in `certs`.
  if (!args.includes("--engine=etcd")) environment["NODE_EXTRA_CA_CERTS"] = undefined;
  return environment;
}

export function stoppedWhileStarting(): EmbeddedServerError {
  return new EmbeddedServerError("CLOSED", "the server was stopped before it had started");
}

/** Parses a JSON log line. Returns undefined for other output, such as a usage error or a message from Node.js. */
function parseLogLine(line: string): ServerLogEntry | undefined {
  try {
    const entry = JSON.parse(line);
    return typeof entry.text === "string" ? entry : undefined;
  } catch {
    return undefined;
  }
}

/** Finds the package by its name, because a bundler may have moved this code into the application's own file. */
function programPath(): string {
  try {
    const manifest = createRequire(import.meta.url ?? __filename).resolve("sundial-kv/package.json");
    return join(dirname(manifest), "dist", "cli", "embedded-server.js");
  } catch (cause) {
    throw new EmbeddedServerError(
      "USAGE",
      "cannot find the server's files; install the package sundial-kv in node_modules next to the application's bundle",
      { cause },
    );
  }
}
