import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { describeSystemError, errnoOf } from "../../../base/system-error.ts";
import { decodeText } from "../../../base/text-encoding.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { OUTPUT_FORMATS, type OutputFormat, UNIX_ADDRESS } from "../command-context.ts";
import { parseServersOrRelay } from "./option-values.ts";

/** A context: saved values for `--server`, `--certs` and `--output`. */
export interface NamedContext {
  readonly server: readonly string[];
  readonly certs?: string | undefined;
  readonly output?: OutputFormat | undefined;
}

export interface Configuration {
  /** The name of the context to use when the user names neither a context nor a server. */
  readonly current: string | undefined;
  readonly contexts: ReadonlyMap<string, NamedContext>;
}

/** Returns the path of a per-user file, following the XDG Base Directory Specification. */
export function userFile(variable: string, inHome: string, name: string): string {
  const { HOME, USERPROFILE } = process.env;
  return `${process.env[variable] || `${HOME || USERPROFILE || ""}/${inHome}`}/sundial/${name}`;
}

export function configurationFile(): string {
  return process.env["SUNDIAL_CONFIG"] || userFile("XDG_CONFIG_HOME", ".config", "config.json");
}

/** Returns an error if SUNDIAL_CONFIG names a missing file. The default servers must not be used in its place. */
export function missingFileError(): CommandFailure | undefined {
  const file = process.env["SUNDIAL_CONFIG"];
  if (!file || existsSync(file)) return undefined;
  return new CommandFailure(
    ExitCode.USAGE,
    `cannot find ${file}, which SUNDIAL_CONFIG names; correct the variable, or use --server`,
  );
}

/** Makes the path of a relay's socket absolute. Other addresses are returned unchanged. */
export function absoluteServer(server: string): string {
  return UNIX_ADDRESS.test(server) ? `unix:${resolve(server.replace(UNIX_ADDRESS, ""))}` : server;
}

/**
 * Reads the saved contexts. A missing file counts as empty.
 * @throws CommandFailure if the file is unreadable or invalid
 */
export function readConfiguration(): Configuration {
  const file = configurationFile();
  try {
    const text = decodeText(readFileSync(file)).trim();
    const { current, contexts = {}, ...rest } = JSON.parse(text || "{}");
    refuseOthers(rest, "current and contexts");
    const all = Object.entries<Record<string, unknown>>(contexts);
    return { current, contexts: new Map(all.map(([name, fields]) => [name, contextOf(name, fields)])) };
  } catch (error) {
    // An inaccessible directory counts as a missing file, because a service may run with another user's HOME.
    const isAbsent = ["ENOENT", "ENOTDIR"].includes(errnoOf(error) ?? "");
    if (isAbsent || (errnoOf(error) === "EACCES" && !existsSync(file)))
      return { current: undefined, contexts: new Map() };
    throw new CommandFailure(ExitCode.USAGE, `${file}: ${describeSystemError(error)}`);
  }
}

/** @throws CommandFailure if there is no context with this name */
export function contextNamed({ contexts }: Configuration, name: string): NamedContext {
  const found = contexts.get(name);
  if (found !== undefined) return found;
  const others =
    contexts.size === 0
      ? "create it with kv_client context set"
      : `the known contexts are ${[...contexts.keys()].join(", ")}`;
  throw new CommandFailure(
    ExitCode.USAGE,
    `there is no context "${name}" in ${configurationFile()}; ${others}`,
  );
}

function contextOf(name: string, { server, certs, output, ...rest }: Record<string, unknown>): NamedContext {
  refuseOthers(rest, "server, certs and output");
  const format = OUTPUT_FORMATS.find((one) => one === output);
  if (server === undefined) throw new RangeError(`the context "${name}" has no server`);
  if (format !== output)
    throw new RangeError(`the output of "${name}" must be one of ${OUTPUT_FORMATS.join(", ")}`);
  return { server: parseServersOrRelay(String(server), undefined), certs: certs?.toString(), output: format };
}

function refuseOthers(rest: object, known: string): void {
  const [other] = Object.keys(rest);
  if (other !== undefined)
    throw new RangeError(`there is no field "${other}"; the valid fields are ${known}`);
}
