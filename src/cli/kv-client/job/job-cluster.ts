/** Passes the cluster of a `kv_client` to the job that it runs. */

import { resolve } from "node:path";
import { absoluteServer, configurationFile, readConfiguration } from "../arguments/contexts.ts";
import { parseServersOrRelay } from "../arguments/option-values.ts";
import type { GlobalOptions } from "../command-context.ts";
import {
  hasJobServers,
  hasUserServers,
  ignoresOuterContext,
  type PassedCluster,
  selectedCerts,
  userCerts,
  userServers,
} from "./cluster-variables.ts";

/** Matches a loopback IP address at the start of `host:port`, so that it can be normalised to `localhost`. */
const LOCALHOST_ADDRESS = /^(127\.0\.0\.1|\[::1\]):/;

export interface JobCluster {
  /** The changes to the job's environment. An undefined value removes the variable. */
  readonly variables: NodeJS.ProcessEnv;
  /** Set if the job does not use the cluster or the certificates that its user may expect. */
  readonly warning: string | undefined;
}

/** Decides which cluster a job uses. A variable that the user exported is never changed. */
export function jobCluster(options: GlobalOptions): JobCluster {
  const other = exportedChoices().find(({ servers }) => !overlap(servers, options.server));
  if (other === undefined) return { variables: passOn(options), warning: warningForOwnCluster(options) };
  return {
    // Give the job the values that the user exported, and drop any that an enclosing `kv_client` set for its own
    // cluster.
    variables: { SUNDIAL_SERVERS: userServers(), SUNDIAL_CERTS: userCerts(), SUNDIAL_JOB_CLUSTER: undefined },
    warning: `this command uses ${options.server}, but its job uses ${other.source}; to give the job the same servers and certificates, unset the variable`,
  };
}

/**
 * Returns the variables that point a job to this cluster. Added paths are absolute, as the job may change directory.
 */
function passOn({ server, certs, contextOutput }: GlobalOptions): NodeJS.ProcessEnv {
  const outerCerts = userCerts();
  // SUNDIAL_CONTEXT takes precedence over SUNDIAL_CERTS, as it does outside a job.
  const exportedCerts = process.env["SUNDIAL_CONTEXT"] ? undefined : selectedCerts();
  const passed: PassedCluster = {
    servers: userServers() ?? server.map(absoluteServer).join(","),
    certs: exportedCerts ?? (certs && resolve(certs)),
    outerCerts,
    outerContext: process.env["SUNDIAL_CONTEXT"],
    contextOutput,
    contextsFile: hasUserServers() ? undefined : configurationFile(),
  };
  return {
    SUNDIAL_SERVERS: passed.servers,
    SUNDIAL_CERTS: outerCerts ?? passed.certs,
    SUNDIAL_JOB_CLUSTER: JSON.stringify(passed),
  };
}

function warningForOwnCluster({ server, certs }: GlobalOptions): string | undefined {
  const exported = userCerts();
  if (exported !== undefined && (certs && resolve(certs)) !== selectedCerts()) {
    const own = certs === undefined ? "no certificates" : `the certificates in ${certs}`;
    const user = process.env["SUNDIAL_CONTEXT"] ? "any program in its job except kv_client" : "its job";
    return `this command uses ${own}, but ${user} uses SUNDIAL_CERTS=${exported}`;
  }
  if (exportedChoices().length > 0 || hasJobServers()) return undefined;
  const current = serversOfContext(undefined);
  if (current.length === 0 || overlap(current, server)) return undefined;
  return `the job uses ${server} as this command does, and not the current context's ${current}; to choose the job's cluster, export SUNDIAL_SERVERS or SUNDIAL_CONTEXT`;
}

/** The clusters that the user has selected with variables. */
function exportedChoices(): { readonly servers: readonly string[]; readonly source: string }[] {
  const choices = [];
  const list = userServers();
  if (list !== undefined) choices.push({ servers: serversIn(list), source: `SUNDIAL_SERVERS=${list}` });
  const name = process.env["SUNDIAL_CONTEXT"];
  if (name && !(list !== undefined && ignoresOuterContext())) {
    const servers = serversOfContext(name);
    choices.push({ servers, source: `SUNDIAL_CONTEXT=${name} (${servers.join(",") || "unknown"})` });
  }
  return choices;
}

/** Parses a list of servers. An invalid list counts as empty, and is reported only by a command that needs it. */
function serversIn(list: string): readonly string[] {
  try {
    return parseServersOrRelay(list, undefined);
  } catch {
    return [];
  }
}

/**
 * Returns no servers if the context is unknown or the file is invalid.
 * @param name  undefined for the current context
 */
function serversOfContext(name: string | undefined): readonly string[] {
  try {
    const { contexts, current = "" } = readConfiguration();
    return contexts.get(name ?? current)?.server ?? [];
  } catch {
    return [];
  }
}

/** Whether two lists share a server. That shows that they name the same cluster, as either list may be partial. */
function overlap(some: readonly string[], others: readonly string[]): boolean {
  const known = new Set(others.map(canonicalServer));
  return some.some((server) => known.has(canonicalServer(server)));
}

function canonicalServer(server: string): string {
  if (server.startsWith("unix:")) return absoluteServer(server);
  return server.toLowerCase().replace(LOCALHOST_ADDRESS, "localhost:");
}
