import { openFilesLimit } from "../../base/open-files-limit.ts";
import { checkOptions, type OptionNames, pickOptions } from "../../base/options.ts";
import { closeOnSignals } from "../../base/stop-signals.ts";
import { withDefaults } from "../../base/with-defaults.ts";
import type { XdrReaderOptions } from "../../xdr/index.ts";
import type { HostPort } from "../address.ts";
import { RpcTransportError } from "../errors.ts";
import type { RpcService } from "../procedure.ts";
import { RPC_SERVER_NAMES, RpcServer, type RpcServerOptions } from "../server/server.ts";
import { DEFAULT_SERVER_LIMITS, type ServerLimits } from "../server/server-limits.ts";
import { requiresTls } from "../tls/tls-offer.ts";
import { UDP_LISTEN_NAMES, type UdpListenOptions } from "../udp/udp-limits.ts";
import { RPCBIND_ADDRESS_NAMES, type RpcbindAddress } from "./connect-rpcbind.ts";
import {
  type RpcbindRegistration,
  registerWithRpcbind,
  replaceRegistrations,
  type ServedProgram,
} from "./register.ts";
import { unregisterAtExit } from "./unregister-at-exit.ts";

/** The options of {@link serveRpc}. All options of `RpcServer` apply, but a few have other defaults. */
export interface ServeRpcOptions extends RpcServerOptions {
  /** The address to listen on. `::` serves both IPv4 and IPv6. Default: 0.0.0.0, which is every IPv4 address. */
  readonly host?: string | undefined;
  /** The port for both TCP and UDP. By default, each gets a free port. */
  readonly port?: number | undefined;
  /** Whether to serve TCP. Default: true. */
  readonly tcp?: boolean | undefined;
  /** The options for `listenUdp`, or false to serve no UDP. A server that requires TLS serves no UDP by default. */
  readonly udp?: UdpListenOptions | false | undefined;
  /** The rpcbind to register with, or false for none. Default: the local machine's. */
  readonly rpcbind?: RpcbindAddress | false | undefined;
  /** Whether to take the registration from a server that is still running, instead of failing. Default: false. */
  readonly replaceRegistration?: boolean | undefined;
  /**
   * Whether SIGINT, SIGTERM and SIGHUP close the server, and then end the process unless it has its own listener for the
   * signal. With such a listener, SIGHUP closes nothing. A second signal, after half a second or more, does not wait for
   * running calls. No signal can interrupt a synchronous handler unless this is false. Default: true.
   */
  readonly closeOnSignals?: boolean | undefined;
  /** Aborting it closes the server, as `close` does. If the server has not started yet, `serveRpc` rejects. */
  readonly signal?: AbortSignal | undefined;
}

const SERVE_RPC_NAMES: OptionNames<ServeRpcOptions> = {
  host: "value",
  port: "value",
  tcp: "flag",
  udp: UDP_LISTEN_NAMES,
  rpcbind: RPCBIND_ADDRESS_NAMES,
  replaceRegistration: "flag",
  closeOnSignals: "flag",
  signal: "value",
  ...RPC_SERVER_NAMES,
};

/** A server that {@link serveRpc} has started. */
export interface RunningRpcServer {
  /** The underlying server, for its statistics or for more listeners. */
  readonly server: RpcServer;
  /** The TCP address, or undefined with `tcp: false`. */
  readonly tcp: HostPort | undefined;
  /** The UDP address, or undefined if UDP is not served. */
  readonly udp: HostPort | undefined;
  /** Removes the registrations, and closes the server as `RpcServer.close` does. */
  close(): Promise<void>;
  /** Calls `close()` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** libtirpc has none of these limits. They are generous, but keep one client from exhausting or blocking the server. */
const C_LIMITS: Partial<ServerLimits> = {
  recordLimitBytes: 128 * 1024 * 1024,
  recordTimeoutMs: 600_000,
  writeTimeoutMs: 600_000,
};

/** libtirpc does not always clear its padding, which carries no information. It has no limit on nesting. */
const C_DECODING: XdrReaderOptions = { allowNonZeroPadding: true, depthLimit: 1000 };

/**
 * Does what the `main` function from rpcgen and `svc_run` do. It listens on TCP and UDP on all addresses, registers the
 * services with rpcbind, and removes the registrations when the process exits. If there is no rpcbind, it emits a
 * warning and serves anyway.
 *
 * Like a C server, it runs one call at a time, accepts large calls and any padding, and keeps silent connections open.
 * The options override each of these.
 *
 * @throws RpcTransportError `LISTEN_FAILED`
 * @throws RpcBindingError `REGISTRATION_REFUSED`, for example if a running server has registered one of the programs
 */
export async function serveRpc(options: ServeRpcOptions): Promise<RunningRpcServer> {
  checkOptions(options, SERVE_RPC_NAMES);
  const { host = "0.0.0.0", port, rpcbind = {}, signal } = options;
  const udpOptions = options.udp ?? (requiresTls(options.tls) ? false : {});
  if (options.tcp === false && udpOptions === false) {
    const reason = options.udp === false ? "udp is false too" : "UDP calls cannot use the required TLS";
    throw new TypeError(`serveRpc needs a transport, but the option tcp is false, and ${reason}`);
  }
  signal?.throwIfAborted();
  const server = new RpcServer(withCDefaults(options));
  if (options.tcp !== false) warnOfFewOpenFiles(options.limits?.connectionsLimit);
  try {
    const address = { host, port: port ?? 0 };
    const tcp = options.tcp === false ? undefined : await server.listen(address);
    const udp = udpOptions === false ? undefined : await server.listenUdp(address, udpOptions);
    const programs = [
      ...programsAt(options.services, "tcp", tcp),
      ...programsAt(options.services, "udp", udp),
    ];
    const registration =
      rpcbind === false ? undefined : await register(programs, rpcbind, options.replaceRegistration === true);

    let closing: Promise<void> | undefined;
    const stop = async (): Promise<void> => {
      signal?.removeEventListener("abort", close);
      await registration?.unregister();
      await server.close();
      stopListening?.();
    };
    const close = (): Promise<void> => {
      closing ??= stop();
      return closing;
    };
    const stopListening =
      options.closeOnSignals === false
        ? undefined
        : closeOnSignals({ close, isInterruptible: true, leavesHangUpToProgram: true });
    signal?.addEventListener("abort", close);
    if (signal?.aborted) {
      await close();
      throw signal.reason;
    }
    return { server, tcp, udp, close, [Symbol.asyncDispose]: close };
  } catch (error) {
    await server.close();
    throw error;
  }
}

function withCDefaults(options: ServeRpcOptions): RpcServerOptions {
  const limits = withDefaults(C_LIMITS, options.limits);
  const { unfinishedLimitBytes } = DEFAULT_SERVER_LIMITS;
  return {
    ...pickOptions(options, RPC_SERVER_NAMES),
    oneCallAtATime: options.oneCallAtATime ?? true,
    tcpKeepAlive: options.tcpKeepAlive ?? false,
    xdr: withDefaults(C_DECODING, options.xdr),
    limits: { unfinishedLimitBytes: Math.max(unfinishedLimitBytes, 2 * limits.recordLimitBytes!), ...limits },
  };
}

/** Without a descriptor, Node.js resets new connections and reports nothing, so the warning cannot wait until then. */
function warnOfFewOpenFiles(connectionsLimit: number = DEFAULT_SERVER_LIMITS.connectionsLimit): void {
  const openFiles = openFilesLimit();
  if (connectionsLimit <= openFiles || !Number.isFinite(connectionsLimit)) return;
  process.emitWarning(
    `idle connections can use up all descriptors; keep limits.connectionsLimit (${connectionsLimit}) below the limit on open files (${openFiles})`,
    { code: "SUNDIAL_OPEN_FILES" },
  );
}

function programsAt(
  services: readonly RpcService[],
  protocol: "tcp" | "udp",
  at: HostPort | undefined,
): ServedProgram[] {
  if (at === undefined) return [];
  const isIpv6 = at.host.includes(":");
  const netids = at.host === "::" ? [protocol, `${protocol}6`] : [isIpv6 ? `${protocol}6` : protocol];
  return services.flatMap(({ prog, vers }) => netids.map((netid) => ({ prog, vers, netid, at })));
}

/** Returns undefined if there is no rpcbind. The registration's `unregister` warns instead of failing. */
async function register(
  programs: readonly ServedProgram[],
  rpcbind: RpcbindAddress,
  replaces: boolean,
): Promise<Pick<RpcbindRegistration, "unregister"> | undefined> {
  let registration: RpcbindRegistration;
  try {
    registration = await (replaces ? replaceRegistrations : registerWithRpcbind)(programs, rpcbind);
  } catch (error) {
    if (!(error instanceof RpcTransportError && error.code === "CONNECT_FAILED")) throw error;
    warnOfRpcbind(`serving without a registration, so clients must know the port: ${error.message}`);
    return undefined;
  }
  const cancel = unregisterAtExit(programs, rpcbind);
  return {
    unregister: () =>
      registration
        .unregister()
        .catch((error: Error) => warnOfRpcbind(`cannot remove the registration: ${error.message}`))
        .finally(cancel),
  };
}

function warnOfRpcbind(message: string): void {
  process.emitWarning(message, { code: "SUNDIAL_RPCBIND" });
}
