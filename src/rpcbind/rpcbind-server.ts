import { chmod } from "node:fs/promises";
import { isIPv6 } from "node:net";
import { logFor } from "../base/debug-log.ts";
import { errnoOf } from "../base/system-error.ts";
import { PMAP_V2, RPCB_PORT, RPCB_V3, RPCB_V4, RPCBPROG } from "../oncrpc/gen/rpcbind.ts";
import {
  type ByteStream,
  formatAddress,
  type HostPort,
  RpcBindingError,
  RpcServer,
  type RpcTransportError,
  type ServedProgram,
  toUniversalAddress,
} from "../oncrpc/index.ts";
import { checkedAddress } from "../oncrpc/rpcbind/register.ts";
import type { Listener } from "../oncrpc/stream/listener.ts";
import { listenUnix } from "../oncrpc/stream/unix-listener.ts";
import { UDP_MESSAGE_MAX } from "../oncrpc/udp/udp-socket.ts";
import { authorize } from "./access.ts";
import { Binder } from "./binder.ts";
import { callerOf } from "./caller.ts";
import { CallerIdentity } from "./caller-identity.ts";
import { type Owner, ownerOfUid } from "./owner.ts";
import { Registry } from "./registry.ts";
import { checkServerOptions, type RpcbindServerOptions, requestedHosts } from "./server-options.ts";
import { rpcbindServices } from "./services.ts";
import { loadState, saveState } from "./state-file.ts";

const log = logFor("rpcbind");

const PORT_TRIES = 5;
const LOOPBACK_4 = "127.0.0.1";
const LOOPBACK_6 = "::1";
const ANY_4 = "0.0.0.0";
const ANY_6 = "::";
/** The file mode of the Unix-domain socket. It lets every user register programs. */
const SOCKET_MODE = 0o666;
/** The connection limits. Idle connections close early, because there are many clients and most make only one call. */
const LIMITS = { idleTimeoutMs: 120_000, connectionsLimit: 1024, recordLimitBytes: 64 * 1024 };

/** Allows UDP replies of any size that fits a datagram. access.ts separately restricts replies to remote callers. */
const UDP_LIMITS = { replyLimitBytes: UDP_MESSAGE_MAX };

/** An rpcbind server (RFC 1833). Programs register their addresses with it, and clients look them up. */
export class RpcbindServer {
  readonly port: number;
  private readonly options: RpcbindServerOptions;
  private readonly registry = new Registry();
  private readonly identity: CallerIdentity;
  private readonly rpc: RpcServer;
  private readonly addresses: HostPort[] = [];
  private socketListener: Listener<string> | undefined;
  private becomeReady!: () => void;
  /** Resolves when the initial registrations are in place. Calls that arrive earlier wait for it. */
  private readonly ready = new Promise<void>((resolve) => {
    this.becomeReady = resolve;
  });

  /**
   * Starts a server. Unknown options are ignored, and a likely misspelling causes a process warning.
   * @throws TypeError if `hosts` is not an array
   * @throws RangeError if a host is not an IP address
   * @throws RpcTransportError `LISTEN_FAILED`
   */
  static async start(options: RpcbindServerOptions = {}): Promise<RpcbindServer> {
    checkServerOptions(options);
    const { port = RPCB_PORT } = options;
    for (let tries = 1; ; tries++) {
      try {
        return await RpcbindServer.startAt(port || (await freeTcpPort()), options);
      } catch (error) {
        // A free TCP port may be in use for UDP or IPv6, so an automatically chosen port is retried.
        if (port !== 0 || tries === PORT_TRIES) throw error;
      }
    }
  }

  private static async startAt(port: number, options: RpcbindServerOptions): Promise<RpcbindServer> {
    const server = new RpcbindServer(port, options);
    try {
      await server.listen();
    } catch (error) {
      server.becomeReady();
      await server.close();
      throw error;
    }
    server.registerItself();
    await server.restore();
    server.becomeReady();
    return server;
  }

  private constructor(port: number, options: RpcbindServerOptions) {
    this.port = port;
    this.options = options;
    this.identity = new CallerIdentity(port);
    const { registry, identity } = this;
    const binder = new Binder({ registry, identity, remoteCalls: options.remoteCalls ?? false });
    this.rpc = new RpcServer({
      services: rpcbindServices(binder),
      limits: LIMITS,
      authenticate: async (request) => {
        await this.ready;
        return authorize(request.proc, callerOf(request));
      },
      // A client's malformed call is no failure of this server.
      onDroppedCall: () => {},
      onHandlerError: (error, { procedure, peer }) => this.warn(`${procedure} for ${peer} failed: ${error}`),
      onConnectionError: (error, peer) => this.warn(`the connection with ${peer} failed: ${error}`),
    });
  }

  /** The addresses that the server listens on, formatted for display. */
  get listensOn(): string[] {
    const { socketPath } = this.options;
    const addresses = this.addresses.map(({ host, port }) => formatAddress(host, port));
    return socketPath === undefined ? addresses : [...addresses, socketPath];
  }

  /** Whether the server can verify the user IDs of callers on the Unix-domain socket. */
  get provesOwners(): boolean {
    return this.identity.provesUnixPeers;
  }

  /**
   * Registers a program that this process serves.
   * @returns a function that removes the registration, unless a newer server has taken it over
   * @throws RpcBindingError `REGISTRATION_REFUSED` if the program is registered at another address, or the
   *   address does not match the netid
   * @throws RpcAddressError if the address is invalid
   */
  register(program: ServedProgram): () => void {
    const { prog, vers, netid } = program;
    const entry = { prog, vers, netid, address: checkedAddress(program), owner: ownOwner() };
    if (prog !== prog >>> 0 || vers !== vers >>> 0)
      throw new RangeError("prog and vers must be unsigned 32-bit integers");
    const unregister = (): void => {
      if (this.registry.findExact(entry) === entry) this.registry.unset(entry, entry.owner);
    };
    if (this.registry.set(entry)) return unregister;
    const problem = `cannot register ${entry.address} for "${netid}": the program has another address, the entry is invalid, or the table is full`;
    throw new RpcBindingError("REGISTRATION_REFUSED", `program ${prog} version ${vers}: ${problem}`);
  }

  /** Serves a connection that the caller has already opened. */
  serve(stream: ByteStream): void {
    this.rpc.serve(stream);
  }

  /** Finishes the calls in progress, stops the server and saves the state file, if there is one. */
  async stop(): Promise<void> {
    await this.close();
    const { stateFile } = this.options;
    if (stateFile === undefined) return;
    const entries = this.registry.list().filter(({ prog }) => prog !== RPCBPROG);
    await saveState(stateFile, entries).catch((error: Error) =>
      this.warn(`cannot save the registrations: ${error.message}`),
    );
  }

  /** Calls `stop()` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  private async close(): Promise<void> {
    this.socketListener?.close();
    await this.rpc.close();
  }

  private async listen(): Promise<void> {
    const { port } = this;
    const { socketPath } = this.options;
    const requested = requestedHosts(this.options);
    const wanted = new Set(requested);
    if (!wanted.has(ANY_4)) wanted.add(LOOPBACK_4);
    if (!wanted.has(ANY_6)) wanted.add(LOOPBACK_6);
    for (const host of wanted) {
      const isAskedFor = requested.includes(host);
      await this.listenOn({ host, port }).catch((error: RpcTransportError) => {
        // Ignore a failure to bind the implicit ::1 on a machine without IPv6.
        if (isAskedFor || host !== LOOPBACK_6 || !isLackOfIpv6(error)) throw error;
      });
    }
    if (socketPath !== undefined) await this.listenOnSocket(socketPath);
  }

  private async listenOn(address: HostPort): Promise<void> {
    // Bind IPv4 and IPv6 separately, because another program may use the same port in the other family.
    this.addresses.push(await this.rpc.listen({ ...address, ipv6Only: true }));
    await this.rpc.listenUdp({ ...address, ipv6Only: true }, UDP_LIMITS);
  }

  private async listenOnSocket(path: string): Promise<void> {
    this.socketListener = await listenUnix(path, (stream, socket) => {
      const connection = this.rpc.serve(stream);
      if (connection !== undefined) this.identity.remember(connection.caller, socket);
    });
    await chmod(path, SOCKET_MODE);
  }

  /** Registers rpcbind's own addresses, in the same order as the standard rpcbind. */
  private registerItself(): void {
    const owner = ownOwner();
    const add = (netid: string, address: string, versions: readonly number[]): void => {
      for (const vers of versions) this.registry.set({ prog: RPCBPROG, vers, netid, address, owner });
    };
    for (const [family, any] of [
      ["6", ANY_6],
      ["", ANY_4],
    ] as const) {
      const own = this.addresses.filter(({ host }) => isIPv6(host) === (family === "6"));
      const [first] = own;
      if (first === undefined) continue;
      // If rpcbind listens on several addresses, register the wildcard address, which lookups resolve for each caller.
      const host = own.length === 1 ? first.host : any;
      const address = toUniversalAddress({ host, port: first.port });
      const versions = family === "6" ? [RPCB_V4, RPCB_V3] : [RPCB_V4, RPCB_V3, PMAP_V2];
      add(`tcp${family}`, address, versions);
      add(`udp${family}`, address, versions);
    }
    if (this.options.socketPath !== undefined) add("local", this.options.socketPath, [RPCB_V4, RPCB_V3]);
  }

  private async restore(): Promise<void> {
    const { stateFile } = this.options;
    if (stateFile === undefined) return;
    try {
      for (const entry of await loadState(stateFile)) {
        if (entry.prog !== RPCBPROG) this.registry.set(entry);
      }
    } catch (error) {
      this.warn(`starting without earlier registrations: ${(error as Error).message}`);
    }
  }

  private warn(text: string): void {
    log("%s", text);
    this.options.onWarning?.(text);
  }
}

function ownOwner(): Owner {
  return ownerOfUid(process.getuid?.() ?? 0, true);
}

async function freeTcpPort(): Promise<number> {
  const probe = new RpcServer({ services: [] });
  return (await probe.listen().finally(() => probe.close())).port;
}

function isLackOfIpv6({ cause }: RpcTransportError): boolean {
  return ["EADDRNOTAVAIL", "EAFNOSUPPORT"].includes(errnoOf(cause) ?? "");
}
