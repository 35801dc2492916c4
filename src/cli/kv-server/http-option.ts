import { hostname } from "node:os";
import { isLoopbackHost } from "../../base/loopback-host.ts";
import type { OnEvent } from "../../kv/events/events.ts";
import type { ClientPort, PortOptions } from "../../kv/front/client-port.ts";
import type { HttpApi } from "../../kv/front/http/api.ts";
import type { HttpDenial } from "../../kv/front/http/server.ts";
import type { Site } from "../../kv/front/http/site.ts";
import { openFilesLimit } from "../../kv/front/open-files.ts";
import { SITE_CONNECTIONS_LIMIT } from "../../kv/front/policy.ts";
import { realClock } from "../../kv/front/real-ports.ts";
import { CertificateDirectory } from "../../kv/platform/certs/directory.ts";
import { KvServerError } from "../../kv/platform/server-error.ts";
import { formatAddress, type HostPort, parseAddress, RpcAddressError } from "../../oncrpc/index.ts";
import { HTTP_FILES_SHARE } from "../policy.ts";
import type { ServerFlags } from "./server-options.ts";

/** The values of `--http` and its related flags. */
export interface HttpSettings {
  readonly address: HostPort;
  readonly hasApi: boolean;
  /** Whether a server with certificates accepts plain HTTP too. Default: false. */
  readonly takesPlain?: boolean;
  readonly names: readonly string[];
  readonly origins: readonly string[];
}

/** Parses the HTTP flags, or returns undefined without `--http`. Throws a `KvServerError` (`USAGE`) if invalid. */
export function httpSettings(flags: ServerFlags): HttpSettings | undefined {
  const {
    http,
    httpData: hasApi = false,
    httpNames,
    httpOrigins,
    httpAllowPlain: takesPlain = false,
  } = flags;
  // Require --insecure, so that the HTTP port never admits a caller whom the RPC port would reject.
  if (takesPlain && (http === undefined || flags.certs === undefined || flags.insecure !== true))
    throw new KvServerError(
      "USAGE",
      "--http-allow-plain needs --http, --certs and --insecure; remove it together with --insecure when the move to TLS is complete",
    );
  if (httpOrigins !== undefined && !hasApi)
    throw new KvServerError("USAGE", "--http-origins needs --http-data");
  if (http === undefined) {
    if (!hasApi && httpNames === undefined) return undefined;
    throw new KvServerError(
      "USAGE",
      `${hasApi ? "--http-data" : "--http-names"} needs a port: add --http=9101`,
    );
  }
  return {
    address: parseHttp(http, flags.insecure === true || flags.certs !== undefined),
    hasApi,
    takesPlain,
    names: itemsOf(httpNames).map((name) => name.replace(/\.?(:\d+)?$/, "")),
    origins: itemsOf(httpOrigins).map(parseOrigin),
  };
}

function itemsOf(list: string = ""): string[] {
  return list
    .split(",")
    .map((item) => item.trim())
    .filter((item) => item !== "");
}

function parseOrigin(text: string): string {
  if (/^https?:\/\/[^/?#*@\\]+\/?$/i.test(text) && URL.canParse(text)) return new URL(text).origin;
  throw new KvServerError(
    "USAGE",
    `--http-origins: expected an origin without a path or wildcard, such as https://app.example.com; got "${text}"`,
  );
}

/**
 * Parses the value of `--http`, such as `9101` or `db1:9101`.
 * @param isOpen  whether a non-loopback address is allowed, as it is with `--certs` or `--insecure`
 * @throws KvServerError `USAGE`
 */
export function parseHttp(text: string, isOpen: boolean): HostPort {
  const { host, port } = parseListenAddress(text);
  if (port === 0) throw new KvServerError("USAGE", `--http=${text}: choose a port from 1 to 65535`);
  if (!isOpen && !isLoopbackHost(host)) {
    const problem =
      "is reachable from other machines without encryption; enable TLS with --certs, or allow this with --insecure";
    throw new KvServerError("USAGE", `--http=${text} ${problem}`);
  }
  return { host: host === "localhost" ? "127.0.0.1" : host, port };
}

function parseListenAddress(text: string): HostPort {
  try {
    return parseAddress(/^\d+$/.test(text) ? `localhost:${text}` : text);
  } catch (error) {
    if (!(error instanceof RpcAddressError)) throw error;
    throw new KvServerError("USAGE", `--http: ${error.message}`);
  }
}

/**
 * Starts the HTTP listener. Rejects with a `KvServerError` (`CANNOT_LISTEN`) if that fails.
 * @param rpcPort  returns the RPC listener once the engine has started. HTTPS then uses that listener's certificates
 */
export async function openSite(
  { address, takesPlain = false, names: given, origins }: HttpSettings,
  {
    certs,
    advertise,
    observation,
    memory,
  }: Pick<PortOptions, "certs" | "advertise" | "observation" | "memory">,
  api: HttpApi | undefined,
  onEvent: OnEvent,
  onDenied: (denial: HttpDenial) => void,
  rpcPort: () => ClientPort | undefined,
): Promise<Site> {
  const { Site } = await import("../../kv/front/http/site.ts");
  const directory = certs && new CertificateDirectory(certs.directory, "server");
  const certificates = directory && {
    read: () => rpcPort()?.certificates?.current() ?? directory.read(),
    takesPlain,
  };
  const own = isLoopbackHost(address.host) ? [] : [address.host, parseAddress(advertise).host, hostname()];
  const names = [...own, ...given].map((name) => name.toLowerCase());
  const onConnection = (): void => rpcPort()?.fairness.turns.noteConnection();
  const site = await Site.open(
    {
      address,
      certificates,
      api,
      names,
      origins,
      onDenied,
      onConnection,
      onSending: (bytes) => rpcPort()?.fairness.turns.noteSending(bytes),
      memory,
      clients: observation?.clients,
      onError: errorsTo(onEvent),
    },
    realClock,
  );
  const { ip } = site;
  if (isLoopbackHost(ip) && !isLoopbackHost(address.host))
    onEvent({ kind: "httpNameIsLoopback", ...address, ip });
  return site;
}

/** Creates the HTTP API, with `wanted` (`--max-connections`) connections if the open file limit allows it. */
export async function newApi(wanted: number, onEvent: OnEvent): Promise<HttpApi> {
  const { HttpApi } = await import("../../kv/front/http/api.ts");
  const openFiles = openFilesLimit();
  const fitting = Math.floor(openFiles * HTTP_FILES_SHARE);
  const connections = Math.max(SITE_CONNECTIONS_LIMIT, Math.min(wanted, fitting));
  if (connections < wanted) onEvent({ kind: "fewerConnections", connections, openFiles, isHttp: true });
  return new HttpApi({
    limit: connections,
    limitSource: fitting > connections ? "max_connections" : "open_files",
  });
}

function errorsTo(onEvent: OnEvent): (error: unknown, peer: string) => void {
  return (error, peer) => onEvent({ kind: "connectionFailed", peer, error });
}

/** Formats the log line that gives the URL of the status page. */
export function whereText(
  { address: { host, port }, hasApi, takesPlain }: HttpSettings,
  certs: PortOptions["certs"],
): string {
  const url = `${certs === undefined ? "http" : "https"}://${formatAddress(host === "127.0.0.1" ? "localhost" : host, port)}/`;
  const where = `${hasApi ? "keys, " : ""}status page and metrics at ${url}`;
  if (takesPlain) return `${where} and over plain HTTP`;
  return certs?.takesPlain ? `${where} only; --http-allow-plain also accepts plain HTTP there` : where;
}
