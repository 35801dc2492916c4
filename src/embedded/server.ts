import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { withInherited } from "../base/with-inherited.ts";
import type { KvClient } from "../kv/client/kv-client.ts";
import { formatAddress, parseAddress } from "../oncrpc/address.ts";
import { Clients, type EmbeddedClientOptions } from "./clients.ts";
import { EmbeddedServerError } from "./errors.ts";
import { checkOptions, SERVER_OPTIONS, toFlags } from "./flags.ts";
import type { ServerOptions } from "./options.ts";
import { LOOPBACK, type ReservedPort, reservePort } from "./reserved-port.ts";
import { type ProcessOptions, ServerProcess, stoppedWhileStarting } from "./server-process.ts";

const SECURITY_OPTION_NAMES = [
  "certs",
  "audit",
  "etcdCacert",
  "etcdCert",
  "etcdKey",
  "etcdUser",
  "etcdPassword",
] as const;

/**
 * Starts a durable server, as `kv_server` does. Resolves when the server listens, without waiting for its peers.
 * @throws EmbeddedServerError if an option is invalid or the server cannot start
 */
export async function startServer(options: ServerOptions = {}): Promise<EmbeddedServer> {
  checkOptions(options, SERVER_OPTIONS);
  const isSingleMember =
    options.peers === undefined && options.join === undefined && options.engine !== "etcd";
  const id = options.id ?? (isSingleMember ? 1 : undefined);
  const settings = { ...withInherited(options, SECURITY_OPTION_NAMES), id };
  const server = new EmbeddedServer(settings, await choosePort(settings));
  try {
    await server.restart();
  } catch (error) {
    await server.close();
    throw error;
  }
  return server;
}

async function choosePort(options: ServerOptions): Promise<ReservedPort> {
  const { port = 0 } = options;
  if (port !== 0) return fixedPort(port);
  for (const name of ["peers", "join", "advertise"] as const) {
    if (options[name] !== undefined)
      throw new EmbeddedServerError(
        "USAGE",
        `port is required with ${name}, because others must know the address`,
      );
  }
  const { host = "localhost" } = options;
  if (host !== "localhost" && host !== LOOPBACK)
    throw new EmbeddedServerError(
      "USAGE",
      `port is required unless host is localhost or ${LOOPBACK}; got "${host}"`,
    );
  const recorded = await recordedPort(options);
  return recorded === undefined ? reservePort() : fixedPort(recorded);
}

function fixedPort(port: number): ReservedPort {
  return { port, isPrivate: false, release: () => {} };
}

/** Returns the port stored in the data directory, if any. A member must keep it, as it is part of its identity. */
async function recordedPort({
  id,
  dataDir = `kv_data/server-${id}`,
}: ServerOptions): Promise<number | undefined> {
  try {
    const identity = JSON.parse(await readFile(join(dataDir, "identity.json"), "utf8"));
    return parseAddress(identity.address).port;
  } catch {
    // Ignore an unreadable identity.json. Either the data directory is new, or the server will report the problem.
    return undefined;
  }
}

function addressOf({ advertise, host = "localhost" }: ServerOptions, port: number): string {
  const name = host.replace(/^\[(.*)\]$/, "$1");
  return advertise ?? formatAddress(name === "0.0.0.0" || name === "::" ? "localhost" : name, port);
}

/** A server that runs in a child process of the application. */
export class EmbeddedServer {
  /** The server's `host:port`, which stays the same after `restart`. */
  readonly address: string;
  private readonly reservedPort: ReservedPort;
  private readonly processOptions: ProcessOptions;
  private readonly clients: Clients;
  private knownId: number;
  private process: ServerProcess | undefined;
  /** False if `stop`, `kill` or `close` was called after the last `restart`. */
  private shouldRun = false;
  private closing: Promise<void> | undefined;

  /** @internal */
  constructor(options: ServerOptions, reservedPort: ReservedPort, temporaryDirectory?: string) {
    const { port } = reservedPort;
    this.address = addressOf(options, port);
    this.reservedPort = reservedPort;
    // The certificate directory of a temporary cluster also holds its user's certificate.
    this.clients = new Clients(temporaryDirectory && options.certs);
    this.knownId = typeof options.id === "number" ? options.id : 0;
    this.processOptions = {
      args: toFlags({ ...options, port }),
      temporaryDirectory,
      privatePort: reservedPort.isPrivate ? port : undefined,
      // Record the working directory now, so that relative paths still work in a restart after `process.chdir`.
      cwd: process.cwd(),
      onLog: (entry) => {
        this.knownId = entry.server ?? this.knownId;
        options.onLog?.(entry);
      },
      onError:
        options.onError ??
        ((error) =>
          process.emitWarning(`the Sundial server has stopped: ${error.message}`, {
            code: "SUNDIAL_SERVER_STOPPED",
          })),
    };
  }

  /** The server's id. It is 0 for a gateway, and with `id: "auto"` until the id is known. */
  get id(): number {
    return this.knownId;
  }

  /** The id of the server's process, or undefined while the server is down. */
  get pid(): number | undefined {
    return this.process?.pid;
  }

  /** The error that ended the server, if any. `restart` clears it. */
  get error(): EmbeddedServerError | undefined {
    return this.process?.error;
  }

  /** Creates a client that uses only this server. Closing the server also closes the client. */
  client(options?: EmbeddedClientOptions): KvClient {
    return this.clients.create([this.address], options);
  }

  /**
   * Shuts the server down gracefully. A leader first transfers its leadership.
   * @throws EmbeddedServerError if the shutdown fails or takes over 30 seconds. The process has ended even then.
   */
  async stop(): Promise<void> {
    this.shouldRun = false;
    await this.process?.stop();
  }

  /** Ends the server with SIGKILL, to simulate a crash. */
  async kill(): Promise<void> {
    this.shouldRun = false;
    await this.process?.kill();
  }

  /**
   * Stops the server if it is running, and starts it with the same address and data. Resolves when it listens.
   * @throws EmbeddedServerError if the server cannot start, or has been closed
   */
  async restart(): Promise<void> {
    if (this.closing !== undefined)
      throw new EmbeddedServerError("CLOSED", "cannot restart a server after close()");
    this.shouldRun = true;
    const previous = this.process;
    await previous?.stop();
    if (!this.shouldRun) throw stoppedWhileStarting();
    // Start a new server process, unless a concurrent call has already done so.
    if (this.process === previous) this.process = new ServerProcess(this.processOptions);
    await this.process!.started;
  }

  /** Closes the server's clients, stops it as `stop` does, and releases its port. The data directory is kept. */
  close(): Promise<void> {
    this.clients.close();
    this.closing ??= this.stop().finally(this.reservedPort.release);
    return this.closing;
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
