/**
 * This folder turns `.env`, JSON and YAML files into keys, for `import --format`. Each parser builds the tree of
 * `config-tree.ts`, and `flatten.ts` derives the keys from it. Start reading at `pairsOfConfig`.
 */
import { LineError } from "../line-error.ts";
import { decodeChunks, NOT_UTF8 } from "../text-file.ts";
import type { ConfigNode } from "./config-tree.ts";
import { ConfigWarnings } from "./config-warnings.ts";
import { type ConfigPair, flatten } from "./flatten.ts";
import { FILE_BYTES_MAX } from "./limits.ts";

export type ConfigFormat = "env" | "json" | "yaml";

export interface ConfigOptions {
  /** The position of the YAML document to read, from 1. Without it, only one document may have content. */
  readonly document?: number | undefined;
  /** Receives the file's warnings. */
  readonly warnings?: ConfigWarnings;
}

/** Parses text whose lines end with a line feed. Returns undefined if it has only blank lines and comments. */
type Parser = (
  text: string,
  warnings: ConfigWarnings,
  document: number | undefined,
) => ConfigNode | undefined;

/** Each parser is loaded on demand, so that no other import pays for its library. */
const PARSERS: Readonly<Record<ConfigFormat, () => Promise<Parser>>> = {
  env: async () => (await import("./env.ts")).parseEnv,
  json: async () => (await import("./json.ts")).parseJson,
  yaml: async () => (await import("./yaml.ts")).parseYaml,
};

/**
 * Returns the keys and values of a configuration file, or undefined if it is blank.
 * @throws LineError
 */
export async function pairsOfConfig(
  chunks: AsyncIterable<Uint8Array>,
  format: ConfigFormat,
  { document, warnings = new ConfigWarnings() }: ConfigOptions = {},
): Promise<ConfigPair[] | undefined> {
  const text = await textOf(chunks);
  const parse = await PARSERS[format]();
  const root = parse(text, warnings, document);
  return root && flatten(root, warnings);
}

async function textOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  let whole = "";
  const errorAtEnd = (problem: string): LineError => new LineError(whole.split(/\r\n|\r|\n/).length, problem);
  for await (const { text, isValid } of decodeChunks(withinSizeLimit(chunks))) {
    whole += text;
    if (!isValid) throw errorAtEnd(NOT_UTF8);
  }
  if (whole.includes("\0")) {
    whole = whole.slice(0, whole.indexOf("\0"));
    throw errorAtEnd("this is not text, because it has a zero byte; save the file as UTF-8");
  }
  return whole.replace(/\r\n?/g, "\n");
}

async function* withinSizeLimit(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    if (bytes > FILE_BYTES_MAX)
      throw new LineError(1, `the file is larger than ${FILE_BYTES_MAX >> 20} MiB; split it`);
    yield chunk;
  }
}
