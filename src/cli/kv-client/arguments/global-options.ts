/**
 * This folder parses the options and arguments of `kv_client`, reads saved contexts, and explains usage errors. Start
 * reading at `addGlobalOptions`.
 */
import { type Command, Option } from "commander";
import { DEFAULT_SERVERS } from "../../../kv/client/environment.ts";
import { TIMEOUT_MAX_MS } from "../../../kv/client/policy.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { DEFAULT_COMMAND_TIMEOUT_MS } from "../../policy.ts";
import { type GlobalOptions, OUTPUT_FORMATS } from "../command-context.ts";
import type { NamedContext } from "./contexts.ts";
import { durationParser, parseServersOrRelay } from "./option-values.ts";

/** The options that together select a cluster. They are never combined from two contexts. */
const CLUSTER_OPTIONS = ["server", "certs", "context", "contextOutput"];

export function addGlobalOptions(program: Command): void {
  // Empty variables are ignored. Compose files set missing variables to "", which commander would take as a value.
  const orFrom = (variable: string, option: Option): Option =>
    process.env[variable] === "" ? option : option.env(variable);
  const servers = new Option(
    "--server <host:port,...>",
    `some or all servers of the cluster, or unix:FILE of a relay (default: ${DEFAULT_SERVERS.join(",")})`,
  ).argParser(parseServersOrRelay);
  const certs = new Option("--certs <directory>", "directory with the TLS certificates (see kv_client cert)");
  program
    .addOption(orFrom("SUNDIAL_SERVERS", servers))
    .option("--prefer-nearest", "use the nearest healthy server instead of the first one")
    .addOption(orFrom("SUNDIAL_CERTS", certs))
    .option(
      "--context <context>",
      "use the options saved in this context (see kv_client context) (env: SUNDIAL_CONTEXT)",
    )
    .addOption(
      new Option("--timeout <time>", "time limit for a request, including retries, such as 500ms or 10s")
        .argParser(durationParser(1, TIMEOUT_MAX_MS))
        .default(DEFAULT_COMMAND_TIMEOUT_MS, "5s"),
    )
    .addOption(new Option("-o, --output <format>", "output format").choices(OUTPUT_FORMATS).default("simple"))
    // Accept etcdctl's `--write-out` as a hidden alias of `--output`.
    .addOption(new Option("-w, --write-out <format>").choices(OUTPUT_FORMATS).hideHelp())
    .on("option:write-out", (format: string) => program.setOptionValueWithSource("output", format, "cli"))
    .option("--hex", "read and print keys and values in hexadecimal");
}

/**
 * Fills in the options that are not on the command line. The sources are, in order of precedence: `--context`, the
 * shell in which the line was entered, the environment, and the current context.
 *
 * @param shell  the program that runs the shell
 * @throws CommandFailure if a context is unknown, or if the environment names two clusters
 */
export async function completeOptions(program: Command, shell: Command | undefined): Promise<void> {
  const { context: typed } = program.opts<Partial<GlobalOptions>>();
  const job = process.env["SUNDIAL_JOB_CLUSTER"] ? await import("./cluster-variables.ts") : undefined;
  const usesContextVariable =
    shell === undefined && !isTyped(program, "server") && !job?.ignoresOuterContext();
  const named = typed ?? ((usesContextVariable && process.env["SUNDIAL_CONTEXT"]) || undefined);
  if (shell !== undefined) inheritOptions(program, shell);
  else if (named === undefined) job?.applyJobCluster(program);
  const { server } = program.opts<Partial<GlobalOptions>>();
  if (named === undefined && (server !== undefined || shell !== undefined)) return;

  const { contextNamed, missingFileError, readConfiguration } = await import("./contexts.ts");
  const configuration = readConfiguration();
  const name = named ?? configuration.current;
  if (name === undefined) {
    program.setOptionValue("clusterError", missingFileError());
    return;
  }
  const context = contextNamed(configuration, name);
  const hasOtherServers = server?.some((address) => !context.server.includes(address));
  if (typed === undefined && hasOtherServers && !job?.hasJobServers())
    throw new CommandFailure(
      ExitCode.USAGE,
      `SUNDIAL_CONTEXT=${name} and SUNDIAL_SERVERS=${server} name different servers; unset one of them, or use --context or --server`,
    );
  if (named === undefined) program.setOptionValue("contextOutput", context.output);
  for (const [option, value] of Object.entries({ ...context, context: name })) {
    const isKept =
      isTyped(program, option) || (named === undefined && program.getOptionValueSource(option) === "env");
    if (!isKept && (value !== undefined || option === "certs"))
      program.setOptionValueWithSource(option, value, "config");
  }
}

function inheritOptions(program: Command, shell: Command): void {
  const hasContext = isTyped(program, "context");
  for (const [option, value] of Object.entries(shell.opts()))
    if (!isTyped(program, option) && !(hasContext && CLUSTER_OPTIONS.includes(option)))
      program.setOptionValueWithSource(option, value, shell.getOptionValueSource(option)!);
}

/** Makes the following lines of a shell use a context. */
export function switchContext(shell: Command, name: string, { server, certs, output }: NamedContext): void {
  for (const [option, value] of Object.entries({ server, certs, context: name, contextOutput: output }))
    shell.setOptionValueWithSource(option, value, "config");
  if (!isTyped(shell, "output")) shell.setOptionValueWithSource("output", output ?? "simple", "config");
}

function isTyped(program: Command, option: string): boolean {
  return program.getOptionValueSource(option) === "cli";
}

/** Returns the options that select the same cluster again. They include variables, which may have been set for one command only. */
export function clusterFlagsOf(command: Command): string[] {
  const options = command.optsWithGlobals<Partial<GlobalOptions>>();
  const sourceOf = (name: string): string | undefined =>
    name === "context" && options.context !== undefined && options.context === process.env["SUNDIAL_CONTEXT"]
      ? "env"
      : command.getOptionValueSourceWithGlobals(name);
  // For the commands that issue certificates, --certs is the directory of the CA.
  const isIssuing = command.parent?.name() === "cert" && command.name() !== "revoke";
  return (isIssuing ? (["context", "server"] as const) : (["context", "server", "certs"] as const))
    .filter((name) => options[name] !== undefined && (sourceOf(name) === "cli" || sourceOf(name) === "env"))
    .map((name) => `--${name}=${options[name]}`);
}

export function globalOptionsOf(command: Command): GlobalOptions {
  const { server, clusterError, ...options } = command.optsWithGlobals<Partial<GlobalOptions>>();
  const limit =
    command.getOptionValueSourceWithGlobals("timeout") === "cli" ? { timeoutMs: options.timeout } : {};
  const cluster = server === undefined ? { server: DEFAULT_SERVERS, clusterError } : { server };
  return {
    hex: false,
    ...options,
    ...cluster,
    limit,
    clusterFlags: clusterFlagsOf(command),
  } as GlobalOptions;
}
