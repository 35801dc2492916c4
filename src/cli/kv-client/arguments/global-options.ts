import { type Command, Option } from "commander";
import type { GlobalOptions } from "../command-context.ts";
import { OUTPUT_FORMATS } from "../output/output-format.ts";
import { durationParser, parsePlaces } from "./option-values.ts";

/** The servers of `npm start`. */
const DEFAULT_SERVERS = ["localhost:9001", "localhost:9002", "localhost:9003"];
const DEFAULT_TIMEOUT_MS = 5_000;
const TIMEOUT_MAX_MS = 240_000;

/** Options that stand for a cluster. They are never taken from two contexts. */
const OF_CLUSTER = ["server", "certs", "context"];

export function addGlobalOptions(program: Command): void {
  // Compose files set a variable that they have no value for to nothing, which commander takes for a value.
  const orFrom = (variable: string, option: Option): Option =>
    process.env[variable] === "" ? option : option.env(variable);
  const servers = new Option(
    "--server <host:port,...>",
    `some or all servers of the cluster, or unix:FILE of a relay (default: ${DEFAULT_SERVERS.join(",")})`,
  ).argParser(parsePlaces);
  const certs = new Option(
    "--certs <directory>",
    "certificates to call the servers with, encrypted (made by kv_client cert)",
  );
  program
    .addOption(orFrom("SUNDIAL_SERVERS", servers))
    .addOption(orFrom("SUNDIAL_CERTS", certs))
    .option("--context <context>", "take these options from a context (made by kv_client context)")
    .addOption(
      new Option("--timeout <time>", "how long to try, such as 500ms or 10s")
        .argParser(durationParser(1, TIMEOUT_MAX_MS))
        .default(DEFAULT_TIMEOUT_MS, "5s"),
    )
    .addOption(
      new Option("-o, --output <format>", "format of results").choices(OUTPUT_FORMATS).default("simple"),
    )
    // As in etcdctl.
    .addOption(new Option("-w, --write-out <format>").choices(OUTPUT_FORMATS).hideHelp())
    .on("option:write-out", (format: string) => program.setOptionValueWithSource("output", format, "cli"))
    .option("--hex", "keys and values are hex, on the command line and in results");
}

/**
 * Gives the options that were not typed their values. First comes a context that is named, then the shell in which the
 * line was typed, then the environment, then the current context.
 *
 * @param shell  the program that runs the shell
 * @throws CommandFailure (the promise)
 */
export async function completeOptions(program: Command, shell: Command | undefined): Promise<void> {
  const isTyped = (name: string): boolean => program.getOptionValueSource(name) === "cli";
  const { server, context: named } = program.opts<Partial<GlobalOptions>>();
  for (const [name, value] of Object.entries(shell?.opts() ?? {}))
    if (!isTyped(name) && !(named !== undefined && OF_CLUSTER.includes(name)))
      program.setOptionValueWithSource(name, value, shell!.getOptionValueSource(name)!);
  if (named === undefined && (server !== undefined || shell !== undefined)) return;
  const { contextNamed, readConfiguration } = await import("./contexts.ts");
  const configuration = readConfiguration();
  const context = named ?? configuration.current;
  if (context === undefined) return;
  for (const [name, value] of Object.entries({ ...contextNamed(configuration, context), context })) {
    const isKept = isTyped(name) || (named === undefined && program.getOptionValueSource(name) === "env");
    if (!isKept && (value !== undefined || name === "certs"))
      program.setOptionValueWithSource(name, value, "config");
  }
}

export function globalOptionsOf(command: Command): GlobalOptions {
  const options = command.optsWithGlobals<Partial<GlobalOptions>>();
  const limit =
    command.getOptionValueSourceWithGlobals("timeout") === "cli" ? { timeoutMs: options.timeout } : {};
  return { hex: false, ...options, limit, server: options.server ?? DEFAULT_SERVERS } as GlobalOptions;
}
