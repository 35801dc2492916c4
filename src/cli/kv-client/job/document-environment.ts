import { spawnSync } from "node:child_process";
import { errnoOf } from "../../../base/system-error.ts";
import type { ConventionName } from "../../../kv/document/conventions.ts";
import type { DocumentMap, DocumentValue } from "../../../kv/document/document.ts";
import { quoteKey } from "../../../kv/document/document-error.ts";
import { variablesOf } from "../../../kv/document/variables.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { isControlVariable } from "./control-variables.ts";

export type Environment = Readonly<Record<string, string>>;

export interface EnvironmentOptions {
  readonly prefixes: readonly Buffer[];
  readonly convention: ConventionName;
  /** The control variables that may come from the store. */
  readonly allow: readonly string[];
  /** The variables that do not come from the store. */
  readonly omit: readonly string[];
  readonly command: readonly string[];
}

/** Every system can pass this many bytes of variables. */
const ALWAYS_FITS_BYTES = 16 << 10;
/** Room for the variables that every job gets, such as SUNDIAL_SERVERS. */
const JOB_VARIABLES_BYTES = 4 << 10;

/**
 * Returns the variables for a document.
 * @throws DocumentError or CommandFailure if the command must not or cannot be started with them
 */
export function environmentOf(document: DocumentMap, options: EnvironmentOptions): Environment {
  const { prefixes, convention, allow, omit, command } = options;
  const variables = variablesOf(document, convention);
  if (variables.size === 0)
    throw new CommandFailure(
      ExitCode.NO,
      `there are no keys under ${prefixes.map(quoteKey).join(" or ")}`,
      "NOT_FOUND",
    );
  for (const name of omit) variables.delete(name);
  for (const [name, { key, text }] of variables)
    if (isControlVariable(name, text) && !allow.includes(name))
      throw new CommandFailure(
        ExitCode.REFUSED,
        `the key ${quoteKey(key)} would set ${name}, which controls how programs are found or run; pass it with --allow=${name}, or leave it out with --omit=${name}`,
        "CONTROL_VARIABLE",
      );
  const environment = Object.fromEntries(Array.from(variables, ([name, { text }]) => [name, text]));
  if (!fits(environment, command)) throw tooLarge(variables);
  return environment;
}

/**
 * Whether the system can start a process with these variables. Its limits depend on the kernel and on `ulimit -s`, so
 * this starts a trivial process with variables of the same sizes.
 */
function fits(environment: Environment, command: readonly string[]): boolean {
  if (Buffer.byteLength(JSON.stringify(environment)) <= ALWAYS_FITS_BYTES) return true;
  // The changed names keep the variables from having an effect on that process.
  const all = Object.entries({ ...process.env, ...environment }).map(([name, text]) => [`0${name}`, text]);
  const env = { ...Object.fromEntries(all), ROOM: "x".repeat(JOB_VARIABLES_BYTES) };
  const { error } = spawnSync(process.execPath, ["--version", "--", ...command], { env, stdio: "ignore" });
  return error === undefined || errnoOf(error) !== "E2BIG";
}

function tooLarge(variables: ReadonlyMap<string, DocumentValue>): CommandFailure {
  const sizes = Array.from(variables, ([name, { key, text }]) => ({
    name,
    key,
    bytes: Buffer.byteLength(text),
  }));
  const total = sizes.reduce((sum, { name, bytes }) => sum + name.length + bytes, 0);
  const largest = sizes.reduce((most, size) => (size.bytes > most.bytes ? size : most));
  return new CommandFailure(
    ExitCode.REFUSED,
    `the variables are too large for this system: they have ${total} bytes, and the largest, from the key ${quoteKey(largest.key)}, has ${largest.bytes}; leave it out with --omit=${largest.name}, or use a longer prefix`,
    "TOO_LARGE",
  );
}
