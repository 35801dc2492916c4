/** Passes the cluster of a `kv_client` to the job that it runs. */

import { resolve } from "node:path";
import { UNIX_ADDRESS } from "../../../kv/client/environment.ts";
import { KvError } from "../../../kv/client/errors.ts";
import { KV_WHOAMI, KvConsistency, type KvHeader } from "../../../kv/gen/kv.ts";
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
import type { CommandContext, GlobalOptions } from "../command-context.ts";

/** Matches a loopback IP address at the start of `host:port`, so that it can be normalised to `localhost`. */
const LOCALHOST_ADDRESS = /^(127\.0\.0\.1|\[::1\]):/;

/**
 * Returns the variables that give a job the cluster and the certificates of its `kv_client`, once `requireOneCluster` has
 * passed. Paths are absolute, as the job may change directory.
 */
export function jobVariables(options: GlobalOptions): NodeJS.ProcessEnv {
  const { server, contextOutput } = options;
  const certs = options.certs && resolve(options.certs);
  const exportedCerts = userCerts();
  const passed: PassedCluster = {
    servers: userServers() ?? server.map(absoluteServer).join(","),
    certs,
    hasUserCerts: exportedCerts !== undefined && resolve(exportedCerts) === certs,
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

/**
 * A command calls this before it starts a job, and before it takes a lock or writes a key for that job.
 * @throws CommandFailure USAGE if the user has exported variables for other servers, unless those report the same cluster
 */
export async function requireOneCluster(context: CommandContext): Promise<void> {
  const { server } = context.options;
  for (const { servers, source } of exportedChoices())
    if (!overlap(servers, server) && !(await reportsOwnCluster(context, servers)))
      throw new CommandFailure(
        ExitCode.USAGE,
        `the job was not started, because this command uses ${server}, but its job would inherit ${source}; unset the variable, or set it only for the job, as in -- env NAME=VALUE COMMAND`,
      );
}

/** Whether servers of other names belong to the command's cluster. It is false if they cannot be asked. */
async function reportsOwnCluster({ connect }: CommandContext, servers: readonly string[]): Promise<boolean> {
  // A command can connect to no relay but its own.
  if (servers.length === 0 || servers.some((server) => UNIX_ADDRESS.test(server))) return false;
  const headerOf = async (places?: readonly string[]): Promise<KvHeader> => {
    const delivery = connect(places).delivery(KV_WHOAMI, {});
    return (await delivery.carryOut(KV_WHOAMI, { consistency: KvConsistency.KV_SERIALIZABLE })).header;
  };
  try {
    const [own, other] = await Promise.all([headerOf(), headerOf(servers)]);
    // A gateway reports the id of etcd's cluster, which two clusters with the same configuration share.
    const isGateway = own.server === 0;
    return !isGateway && own.cluster !== 0 && own.cluster === other.cluster;
  } catch (error) {
    if (error instanceof KvError) return false;
    throw error;
  }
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
