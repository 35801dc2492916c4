import { isIP } from "node:net";
import { checkOptions, type OptionNames } from "../base/options.ts";

/** The options of `RpcbindServer.start`. */
export interface RpcbindServerOptions {
  /**
   * IP addresses to listen on in addition to the loopback addresses. `0.0.0.0` means all IPv4 addresses, and
   * `::` all IPv6 addresses. Default: none.
   */
  readonly hosts?: readonly string[] | undefined;
  /** A single address to add to `hosts`. */
  readonly host?: string | undefined;
  /** The TCP and UDP port, or 0 for any free port. Default: 111, the standard port, which requires root. */
  readonly port?: number | undefined;
  /** The path of a Unix-domain socket to listen on. C programs expect `RPCBIND_SOCKET`. Default: no socket. */
  readonly socketPath?: string | undefined;
  /** Whether to forward calls from other machines to registered programs. Default: false. */
  readonly remoteCalls?: boolean | undefined;
  /** The file that stores registrations across restarts. Default: they are not stored. */
  readonly stateFile?: string | undefined;
  /** Receives one-line warnings for the operator. */
  readonly onWarning?: ((text: string) => void) | undefined;
}

const RPCBIND_SERVER_NAMES: OptionNames<RpcbindServerOptions> = {
  hosts: "value",
  host: "value",
  port: "value",
  socketPath: "value",
  remoteCalls: "flag",
  stateFile: "value",
  onWarning: "value",
};

/** Rejects unknown options and invalid addresses. */
export function checkServerOptions(options: RpcbindServerOptions): void {
  checkOptions(options, RPCBIND_SERVER_NAMES);
  if (!Array.isArray(options.hosts ?? []))
    throw new TypeError(`hosts must be an array of IP addresses; got ${JSON.stringify(options.hosts)}`);
  const invalid = requestedHosts(options).find((host) => isIP(host) === 0);
  if (invalid !== undefined) throw new RangeError(`the host "${invalid}" is not an IP address`);
}

/** Returns the addresses in `hosts` and `host`. The server listens on localhost in any case. */
export function requestedHosts({ hosts = [], host = "localhost" }: RpcbindServerOptions): readonly string[] {
  return host === "localhost" ? hosts : [...hosts, host];
}
