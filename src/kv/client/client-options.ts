import { kindOf } from "../../base/options.ts";
import { ArgumentError } from "./arguments/argument-error.ts";
import { type KnownOptions, knownOptions } from "./arguments/known-options.ts";
import type { CallPolicy } from "./calls/call-policy.ts";
import type { OnOutage } from "./calls/outages.ts";
import type { ClientWorld, TransportFactory } from "./client-world.ts";

export interface KvClientOptions {
  /**
   * The addresses of the servers, as `host:port`. A subset of the cluster is enough, because any server can
   * handle any call. Default: the comma-separated list in `SUNDIAL_SERVERS`, or else ports 9001 to 9003 of localhost.
   */
  readonly servers?: readonly string[] | undefined;
  /**
   * If true, calls go to the healthy server with the shortest round-trip time, and return to it after a failure.
   * Default: false, which uses the first working server in `servers` until it fails.
   */
  readonly preferNearest?: boolean | undefined;
  /**
   * If true, the client also uses the addresses of the cluster's current members, so it keeps working when all servers
   * are replaced. It must be able to reach those addresses. This has no effect with gateways to etcd. Default: false.
   */
  readonly discoverMembers?: boolean | undefined;
  /** The timeout for a call, including all retries, in milliseconds. Default: 10,000. Maximum: 240,000. */
  readonly timeoutMs?: number | undefined;
  /**
   * How long an attempt on one server may go without progress before the client tries the next, in milliseconds.
   * Transferring data and working through earlier calls count as progress. The time doubles after each round
   * through all servers. Default: 3,500.
   *
   * Keep it longer than the servers' `--request-timeout-ms`. A server without a quorum responds after that
   * time, and only its response proves that a write was not applied. A hung server is detected sooner.
   */
  readonly tryTimeoutMs?: number | undefined;
  /**
   * Connects with TLS, using the certificates in this directory. If they cannot be used, calls fail with
   * `KvUnavailableError`; `transport: certificates(directory)` checks them at once. Cannot be combined with `transport`.
   * Default: `SUNDIAL_CERTS`, but only if neither `servers` nor `transport` is given.
   */
  readonly certs?: string | undefined;
  /** Creates the transport for each server. Default: TLS with `certs`, and otherwise unencrypted TCP. */
  readonly transport?: TransportFactory | undefined;
  /**
   * Called with the error when no server responds, and with undefined when a server responds again. Watches,
   * `holders` and calls that wait for a lock keep retrying during such an outage. A running cache, registration or
   * candidate that is denied counts as an outage too, and the error's `cause` is then the denial. Default: one process
   * warning per outage that lasts 10 seconds.
   */
  readonly onOutage?: OnOutage | undefined;
  /** If true, `observeCalls` also reports the wait for a lock that is not free, as a `wait` call. Default: false. */
  readonly reportLockWaits?: boolean | undefined;
  /** @internal Set by the command line and the HTTP front end. */
  readonly callPolicy?: CallPolicy | undefined;
  /** @internal The clock, network and source of randomness. Default: those of the process. */
  readonly world?: ClientWorld | undefined;
}

const CLIENT_OPTIONS: KnownOptions = knownOptions<KvClientOptions>({
  servers: "value",
  certs: "value",
  transport: "value",
  preferNearest: "flag",
  discoverMembers: "flag",
  timeoutMs: "value",
  tryTimeoutMs: "value",
  onOutage: "value",
  reportLockWaits: "flag",
  callPolicy: "internal",
  world: "internal",
});

/** @throws TypeError if an option is unknown or has the wrong type */
export function checkClientOptions(options: KvClientOptions): void {
  if (typeof options !== "object" || options === null || Array.isArray(options))
    throw new TypeError('options: expected an object, such as { servers: ["localhost:9001"] }');
  CLIENT_OPTIONS.check(options);
  const { certs, transport } = options;
  if (certs !== undefined && (typeof certs !== "string" || certs === ""))
    throw new TypeError(
      `certs must be the path of a directory; got ${certs === "" ? "an empty string" : kindOf(certs)}`,
    );
  if (certs !== undefined && transport !== undefined)
    throw new ArgumentError("certs cannot be combined with transport");
  if (options.preferNearest !== undefined && typeof options.preferNearest !== "boolean")
    throw new TypeError(`preferNearest must be true or false; got ${kindOf(options.preferNearest)}`);
  for (const name of ["transport", "onOutage"] as const) {
    const value = options[name];
    if (value && typeof value !== "function")
      throw new TypeError(`${name} must be a function; got ${kindOf(value)}`);
  }
}
