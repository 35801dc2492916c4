import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { createSecureContext } from "node:tls";
import { isDeepStrictEqual } from "node:util";
import { type Command, Option } from "commander";
import { isLoopbackHost } from "../../base/loopback-host.ts";
import { describeSystemError } from "../../base/system-error.ts";
import type { EtcdOptions } from "../../kv/etcd/client.ts";
import type { EtcdTls } from "../../kv/etcd/dial.ts";
import { GATEWAY_VALIDITY_MS } from "../../kv/gen/gateway.ts";
import { KvServerError } from "../../kv/platform/server-error.ts";
import { formatAddress, type HostPort, parseAddress } from "../../oncrpc/address.ts";
import { RpcAddressError } from "../../oncrpc/errors.ts";
import { integerParser } from "../command-line.ts";

export interface EtcdFlags {
  readonly engine: "sundial" | "etcd";
  readonly etcd?: string;
  readonly etcdCacert?: string;
  readonly etcdCert?: string;
  readonly etcdKey?: string;
  readonly etcdUser?: string;
  readonly etcdPassword?: string;
  readonly etcdLockValidityMs?: number;
  readonly etcdAcceptUnsafeVersion?: boolean;
}

/** The highest value of `--etcd-lock-validity-ms`. A restore of etcd then pauses all locks for a day. */
const LOCK_VALIDITY_MAX_MS = 86_400_000;

const MEMBER_FLAGS: readonly string[] = [
  "--id",
  "--peers",
  "--join",
  "--data-dir",
  "--restore",
  "--inspect",
  "--salvage",
  "--keep-revisions",
  "--compatible-with",
  "--accept-loss",
  "--accept-network-disk",
  "--heartbeat-ms",
  "--election-timeout-ms",
  "--log-retain-mib",
  "--key-memory-mib",
  "--disk-reserve-mib",
];

export function addEtcdFlags(program: Command): Command {
  return program
    .addOption(
      new Option(
        "--engine <name>",
        "storage engine: sundial runs a cluster member, etcd runs a gateway to an etcd cluster",
      )
        .choices(["sundial", "etcd"])
        .default("sundial"),
    )
    .option("--etcd <list>", "etcd endpoints: https://host:2379,… (env: ETCDCTL_ENDPOINTS)")
    .option("--etcd-cacert <file>", "CA certificate for verifying etcd (env: ETCDCTL_CACERT)")
    .option("--etcd-cert <file>", "client certificate for etcd (env: ETCDCTL_CERT)")
    .option("--etcd-key <file>", "private key for --etcd-cert (env: ETCDCTL_KEY)")
    .option("--etcd-user <name[:password]>", "etcd user name (env: ETCDCTL_USER)")
    .option("--etcd-password <password>", "password for --etcd-user (env: ETCDCTL_PASSWORD)")
    .option(
      "--etcd-lock-validity-ms <ms>",
      "longest time that a lock stays valid without a renewal, and the pause of all locks after a restore of etcd; all gateways use the highest value among them",
      integerParser(GATEWAY_VALIDITY_MS, LOCK_VALIDITY_MAX_MS),
      GATEWAY_VALIDITY_MS,
    )
    .option(
      "--etcd-accept-unsafe-version",
      "serve from a release of etcd with known bugs that cause stale reads or break locks",
    );
}

/**
 * Rejects flags of the other engine, which suggest that the user expects the data to be stored elsewhere.
 * @throws KvServerError `USAGE`
 */
export function requireFlagsOf(engine: EtcdFlags["engine"], program: Command): void {
  for (const option of program.options) {
    if (program.getOptionValueSource(option.attributeName()) !== "cli") continue;
    const flag = option.long!;
    if (engine === "etcd" && MEMBER_FLAGS.includes(flag))
      throw usage(
        `${flag} cannot be used with --engine=etcd: a gateway is not a cluster member and stores no data`,
      );
    if (engine !== "etcd" && flag.startsWith("--etcd")) throw usage(`${flag} needs --engine=etcd`);
  }
}

/**
 * Returns the etcd connection options from the flags, falling back to the `ETCDCTL_*` variables.
 * @throws KvServerError `USAGE`
 */
export function etcdOptions(flags: EtcdFlags, env: NodeJS.ProcessEnv): EtcdOptions {
  const variable = (name: string): string | undefined => env[`ETCDCTL_${name}`] || undefined;
  const tls = renewable(() => ({
    ca: pemFile("--etcd-cacert", flags.etcdCacert ?? variable("CACERT")),
    cert: pemFile("--etcd-cert", flags.etcdCert ?? variable("CERT")),
    key: pemFile("--etcd-key", flags.etcdKey ?? variable("KEY")),
  }));
  const hasTls = tls.ca !== undefined || tls.cert !== undefined;
  const endpoints = parseEndpoints(flags.etcd ?? variable("ENDPOINTS") ?? "");
  const urls = urlsOf(endpoints, hasTls);
  const user = userOf(flags.etcdUser ?? variable("USER"), flags.etcdPassword ?? variable("PASSWORD"));
  if (user !== undefined && !hasTls) requireSchemeForPassword(endpoints);
  return { urls, tls, user };
}

/**
 * Loads and validates etcd's TLS files, and adds a `renewed` function that reloads them if they have changed.
 * @throws KvServerError `USAGE` if the files that `read` returns cannot be used
 */
function renewable(read: () => EtcdTls, files: EtcdTls = read()): EtcdTls {
  requireUsable(files);
  const renewed = (): EtcdTls | undefined => {
    try {
      const current = read();
      return isDeepStrictEqual(current, files) ? undefined : renewable(read, current);
    } catch (error) {
      // Keep the old TLS files if the new files are unusable. During a renewal, the key and certificate may not match
      // yet.
      if (error instanceof KvServerError) return undefined;
      throw error;
    }
  };
  return { ...files, renewed };
}

/** An entry of `--etcd`. */
interface Endpoint extends HostPort {
  /** `http` or `https`, or undefined if the entry has no scheme. */
  readonly scheme: string | undefined;
}

function parseEndpoints(list: string): Endpoint[] {
  return list
    .split(/[\s,]+/)
    .filter((text) => text !== "")
    .map((text) => {
      const [, scheme, address] = /^(?:(https?):\/\/)?([^/@]+)\/?$/i.exec(text) ?? [];
      // The error message does not quote the endpoint, because it may contain a password.
      if (address === undefined)
        throw usage("--etcd: each endpoint must be https://host:port, http://host:port or host:port");
      try {
        const { host, port } = parseAddress(/:[^\]]*$/.test(address) ? address : `${address}:2379`);
        return { scheme: scheme?.toLowerCase(), host, port };
      } catch (error) {
        throw error instanceof RpcAddressError ? usage(`--etcd: ${error.message}`) : error;
      }
    });
}

/** Rejects an endpoint on another machine that would receive the password in plain text only by default. */
function requireSchemeForPassword(endpoints: readonly Endpoint[]): void {
  const exposed = endpoints.find(({ scheme, host }) => scheme === undefined && !isLoopbackHost(host));
  if (exposed === undefined) return;
  const address = formatAddress(exposed.host, exposed.port);
  throw usage(
    `--etcd: the password would be sent to ${address} in plain text; use https://${address}, or allow this with http://${address}`,
  );
}

function urlsOf(endpoints: readonly Endpoint[], hasTls: boolean): string[] {
  const urls = endpoints.map(
    ({ scheme = hasTls ? "https" : "http", host, port }) => `${scheme}://${formatAddress(host, port)}`,
  );
  if (urls.length === 0)
    throw usage("--engine=etcd needs etcd's endpoints, for example --etcd=http://localhost:2379");
  const plain = urls.filter((url) => url.startsWith("http:"));
  if (plain.length > 0 && (hasTls || plain.length < urls.length))
    throw usage(`--etcd: ${plain[0]} is unencrypted, but other etcd options use TLS; use https://`);
  return [...new Set(urls)];
}

function userOf(text: string | undefined, password: string | undefined): EtcdOptions["user"] {
  if (text === undefined && password !== undefined) throw usage("--etcd-password needs --etcd-user");
  if (text === undefined) return undefined;
  if (password !== undefined) return { name: text, password };
  const colon = text.indexOf(":");
  if (colon === -1) throw usage(`--etcd-user=${text} needs a password: set ETCDCTL_PASSWORD`);
  return { name: text.slice(0, colon), password: text.slice(colon + 1) };
}

function pemFile(flag: string, path: string | undefined): Buffer | undefined {
  if (path === undefined) return undefined;
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw usage(`${flag}=${path} cannot be read: ${describeSystemError(error)}`);
  }
  if (bytes.includes("-----BEGIN ")) return bytes;
  throw usage(`${flag}=${path} is not in PEM form, or was saved as UTF-16`);
}

function requireUsable({ ca, cert, key }: EtcdTls): void {
  if ((cert === undefined) !== (key === undefined))
    throw usage("--etcd-cert and --etcd-key must be given together");
  const attempt = (what: string, use: () => unknown): void => {
    try {
      use();
    } catch (error) {
      throw usage(`${what} cannot be used: ${(error as Error).message}`);
    }
  };
  if (ca !== undefined) attempt("--etcd-cacert", () => new X509Certificate(ca));
  if (cert !== undefined) attempt("--etcd-cert with --etcd-key", () => createSecureContext({ cert, key }));
}

function usage(message: string): KvServerError {
  return new KvServerError("USAGE", message);
}
