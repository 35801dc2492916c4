/** Reads the cluster variables in a `kv_client` that may be part of a job. `job/job-cluster.ts` sets them. */

import type { Command } from "commander";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { GlobalOptions } from "../command-context.ts";
import { configurationFile, contextNamed, missingFileError, readConfiguration } from "./contexts.ts";

/**
 * The content of SUNDIAL_JOB_CLUSTER. Lets a `kv_client` in the job distinguish the passed variables from variables
 * that the user set.
 */
export interface PassedCluster {
  readonly servers: string;
  /** The certificates of a `kv_client` in the job, as an absolute path. */
  readonly certs: string | undefined;
  /** Whether the user set SUNDIAL_CERTS to `certs` outside the job. They then apply to other clusters too. */
  readonly hasUserCerts: boolean;
  /**
   * The value that the user gave SUNDIAL_CONTEXT outside the job. That context's settings are already in the other
   * fields.
   */
  readonly outerContext: string | undefined;
  readonly contextOutput: string | undefined;
  /** The contexts file outside the job. Undefined if the user's own SUNDIAL_SERVERS overrides every such file. */
  readonly contextsFile: string | undefined;
}

/** Whether this process is part of a job, and SUNDIAL_SERVERS still names the job's cluster. */
export function hasJobServers(): boolean {
  const passed = passedCluster();
  return passed !== undefined && passed.servers === process.env["SUNDIAL_SERVERS"];
}

export function hasUserServers(): boolean {
  return hasJobServers()
    ? passedCluster()?.contextsFile === undefined
    : Boolean(process.env["SUNDIAL_SERVERS"]);
}

/** The value that the user gave SUNDIAL_SERVERS, inside or outside the job. */
export function userServers(): string | undefined {
  return hasUserServers() ? process.env["SUNDIAL_SERVERS"] : undefined;
}

/**
 * Whether SUNDIAL_CONTEXT was set outside the job, and SUNDIAL_SERVERS takes its place. The context's file may be out
 * of reach, as after `su`, and the job may have chosen other servers.
 */
export function ignoresOuterContext(): boolean {
  return (
    Boolean(process.env["SUNDIAL_SERVERS"]) &&
    passedCluster()?.outerContext === process.env["SUNDIAL_CONTEXT"]
  );
}

/** Whether the job has switched to another contexts file, through SUNDIAL_CONFIG, XDG_CONFIG_HOME or HOME. */
export function hasOwnContextsFile(): boolean {
  return hasJobServers() && !hasUserServers() && passedCluster()?.contextsFile !== configurationFile();
}

/**
 * Whether the job's own contexts file selects the cluster, in place of the passed servers.
 * @throws CommandFailure if it is unclear which of the two is meant
 */
function usesOwnContext({ servers }: PassedCluster): boolean {
  if (!hasOwnContextsFile()) return false;
  const configuration = readConfiguration();
  const { current } = configuration;
  if (current === undefined) return missingFileError() !== undefined;
  if (process.env["SUNDIAL_CONFIG"] || process.env["XDG_CONFIG_HOME"]) return true;
  // The configuration was found only through a changed HOME, as after su or sudo. Use its current context only if that
  // context shares a server with the job's cluster.
  if (contextNamed(configuration, current).server.some((server) => servers.split(",").includes(server)))
    return true;
  throw new CommandFailure(
    ExitCode.USAGE,
    `this job runs against ${servers}, but the current context in ${configurationFile()} names other servers; choose with --server=${servers} or --context=${current}`,
  );
}

/** Applies the job's certificates and output format only to a command that calls the job's servers. */
export function applyJobCluster(program: Command): void {
  const passed = passedCluster();
  if (passed === undefined) return;
  if (program.getOptionValueSource("server") === "env" && usesOwnContext(passed))
    program.setOptionValueWithSource("server", undefined, "default");
  const { server } = program.opts<Partial<GlobalOptions>>();
  if (program.getOptionValueSource("server") === "env" && hasJobServers()) {
    program.setOptionValue("contextOutput", passed.contextOutput);
    if (passed.contextOutput !== undefined && program.getOptionValueSource("output") !== "cli")
      program.setOptionValueWithSource("output", passed.contextOutput, "config");
  } else if (server?.join(",") !== passed.servers && program.getOptionValueSource("certs") !== "cli") {
    const certs = userCerts();
    program.setOptionValueWithSource("certs", certs, certs === undefined ? "default" : "env");
  }
}

/** The value that the user gave SUNDIAL_CERTS, inside or outside the job. */
export function userCerts(): string | undefined {
  const certs = process.env["SUNDIAL_CERTS"] || undefined;
  const passed = passedCluster();
  return passed !== undefined && passed.certs === certs && !passed.hasUserCerts ? undefined : certs;
}

function passedCluster(): PassedCluster | undefined {
  try {
    return JSON.parse(process.env["SUNDIAL_JOB_CLUSTER"] ?? "") ?? undefined;
  } catch {
    return undefined;
  }
}
