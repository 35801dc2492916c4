/** Passes the cluster of a `kv_client` to the job that it runs. */

import { resolve } from "node:path";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import {
  hasUserServers,
  ignoresOuterContext,
  type PassedCluster,
  userCerts,
  userServers,
} from "../arguments/cluster-variables.ts";
import { absoluteServer, configurationFile, readConfiguration } from "../arguments/contexts.ts";
import { parseServersOrRelay } from "../arguments/option-values.ts";
import type { GlobalOptions } from "../command-context.ts";

/** Matches a loopback IP address at the start of `host:port`, so that it can be normalised to `localhost`. */
const LOCALHOST_ADDRESS = /^(127\.0\.0\.1|\[::1\]):/;

/**
 * Returns the variables that point a job to the cluster of its `kv_client`. Paths are absolute, as the job may change directory.
 * @throws CommandFailure USAGE if the user has exported variables for another cluster, or for other certificates
 */
export function jobVariables(options: GlobalOptions): NodeJS.ProcessEnv {
  const { server, contextOutput } = options;
  const certs = options.certs && resolve(options.certs);
  const other = exportedChoices().find(({ servers }) => !overlap(servers, server));
  if (other !== undefined) throw disagreement(String(server), other.source);
  const exportedCerts = userCerts();
  if (exportedCerts !== undefined && resolve(exportedCerts) !== certs)
    throw disagreement(
      certs ? `the certificates in ${options.certs}` : "no certificates",
      `SUNDIAL_CERTS=${exportedCerts}`,
    );
  const passed: PassedCluster = {
    servers: userServers() ?? server.map(absoluteServer).join(","),
    certs,
    hasUserCerts: exportedCerts !== undefined,
    outerContext: process.env["SUNDIAL_CONTEXT"],
    contextOutput,
    contextsFile: hasUserServers() ? undefined : configurationFile(),
  };
  return {
    SUNDIAL_SERVERS: passed.servers,
    SUNDIAL_CERTS: certs,
    SUNDIAL_JOB_CLUSTER: JSON.stringify(passed),
  };
}

/** Fails as `jobVariables` does. A command calls it before it takes a lock or writes a key for its job. */
export function requireOneCluster(options: GlobalOptions): void {
  jobVariables(options);
}

function disagreement(own: string, variable: string): CommandFailure {
  return new CommandFailure(
    ExitCode.USAGE,
    `the job was not started, because this command uses ${own}, but its job would inherit ${variable}; unset the variable, or set it only for the job, as in -- env NAME=VALUE COMMAND`,
  );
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

/** Returns no servers if the context is unknown or the file is invalid. */
function serversOfContext(name: string): readonly string[] {
  try {
    return readConfiguration().contexts.get(name)?.server ?? [];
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
