/** Writes a `.env` file. Its readers disagree about escapes, so a value gets one only if the user has named the reader. */
import type { ConventionName } from "../../document/conventions.ts";
import type { DocumentMap, DocumentValue } from "../../document/document.ts";
import { DocumentError } from "../../document/document-error.ts";
import { variablesOf } from "../../document/variables.ts";

/** `node` is `node --env-file` and the package `dotenv`. `python` is python-dotenv, which pydantic-settings uses. */
export type EnvReader = "compose" | "shell" | "node" | "python";

export interface EnvOptions {
  readonly convention?: ConventionName | undefined;
  readonly reader?: EnvReader | undefined;
}

const NEEDS_NO_QUOTES = /^[\w./:@,+=%-]*$/;
/** In single quotes, some readers take a backslash for an escape, expand `${NAME}`, or drop a carriage return. */
const DIFFERS_IN_SINGLE_QUOTES = /['\r]|\\\\|\\$|\$\{/;
const DIFFERS_IN_DOUBLE_QUOTES = /["\\$`\r]/;
/** Any other name could add a line, or run a command in a shell. */
const WRITABLE_NAME = /^[\p{L}\p{M}\p{N}_.:-]+$/u;
const WRITTEN_LINE = /[^\s#=]+=(?:'[^']*'|"[^"\\]*(?:\\.[^"\\]*)*"|`[^`]*`|[^\n#]*)\n/gy;

/** Each function returns undefined if its reader has no form for the text. */
const QUOTE_FOR: Readonly<Record<EnvReader, (text: string) => string | undefined>> = {
  compose(text) {
    if (!/['\r]|\\$/.test(text)) return `'${text}'`;
    // Compose has no escape for a backtick, and a shell that read the file would run the text between two.
    return text.includes("`") ? undefined : `"${text.replace(/["\\$]/g, "\\$&").replaceAll("\r", "\\r")}"`;
  },
  shell: (text) => `"${text.replace(/["\\$`]/g, "\\$&")}"`,
  node(text) {
    if (text.includes("\r")) return undefined;
    if (text === text.trim() && !/^['"`]|[#\n]/.test(text)) return text;
    if (text.endsWith("\\")) return undefined;
    const quotes = text.includes("\\") ? ["'", "`"] : ["'", '"', "`"];
    const quote = quotes.find((candidate) => !text.includes(candidate));
    return quote && quote + text + quote;
  },
  python: (text) =>
    text.includes("${") ? undefined : `"${text.replace(/["\\]/g, "\\$&").replaceAll("\r", "\\r")}"`,
};

/** @throws DocumentError */
export function writeEnv(document: DocumentMap, { convention, reader }: EnvOptions): string {
  return Array.from(variablesOf(document, convention), ([name, value]) => {
    requireWritable(name, value, reader);
    return `${name}=${quoted(value, reader)}\n`;
  }).join("");
}

/** Whether a text has only lines as `writeEnv` writes them for some reader. */
export function hasOnlyWrittenLines(text: string): boolean {
  return text.replace(WRITTEN_LINE, "") === "";
}

function requireWritable(name: string, { key, mark }: DocumentValue, reader: EnvReader | undefined): void {
  const refuse = (problem: string): never => {
    throw new DocumentError("NOT_IN_FORMAT", key, problem);
  };
  if (!WRITABLE_NAME.test(name))
    refuse("has a name that a .env file cannot hold; rename or exclude the key, or use another format");
  // A shell would run the line as a command, and print its value in the error. A name from a `.env` file has another reader.
  const mayReachShell = reader === "shell" || (reader === undefined && mark !== "variable");
  if (mayReachShell && /^\d|[.:-]/.test(name))
    refuse(
      `would be the variable ${name}, which a shell cannot set because it starts with a digit or has punctuation; rename or exclude the key, or name another reader with --reader`,
    );
}

function quoted({ key, text }: DocumentValue, reader: EnvReader | undefined): string {
  if (NEEDS_NO_QUOTES.test(text)) return text;
  if (!DIFFERS_IN_SINGLE_QUOTES.test(text)) return `'${text}'`;
  if (!DIFFERS_IN_DOUBLE_QUOTES.test(text)) return `"${text}"`;
  const form = reader && QUOTE_FOR[reader](text);
  if (form !== undefined) return form;
  throw new DocumentError(
    "NOT_IN_FORMAT",
    key,
    reader === undefined
      ? "has a value that programs read differently from a .env file; say which one reads it, with --reader=compose, shell, node or python"
      : `has a value that --reader=${reader} cannot read from a .env file; exclude the key, or use another format or kv_client run`,
  );
}
