/**
 * This folder turns `.env`, JSON, YAML, TOML and `.properties` files into keys, for `import --format`. Each parser builds the tree of
 * `config-tree.ts`, and `flatten.ts` derives the keys from it. `config-writer.ts` goes the other way. Start reading at `pairsOfConfig`.
 */

import { decodeText, EncodingError } from "../../../base/text-encoding.ts";
import { unlessBinary } from "../binary-files.ts";
import { LineError } from "../line-error.ts";
import { checkPaths } from "./config-marks.ts";
import type { ConfigOptions } from "./config-options.ts";
import type { ConfigNode } from "./config-tree.ts";
import { type ConfigPair, flatten } from "./flatten.ts";
import { checkVariables, mergeLayers } from "./layers.ts";
import { FILE_BYTES_MAX } from "./limits.ts";

export type WrittenFormat = "env" | "json" | "yaml";
export type ConfigFormat = WrittenFormat | "properties" | "toml";

export type { ConfigOptions };

/** One of several files that are merged. */
export interface ConfigLayer {
  readonly file: string;
  readonly format: ConfigFormat;
  readonly chunks: AsyncIterable<Uint8Array>;
  /** The positions of the file's documents, if it has several. Each is a layer. */
  readonly documents?: readonly number[] | undefined;
}

/** Parses text whose lines end with a line feed. Returns undefined if it has only blank lines and comments. */
type Parser = (text: string, options: ConfigOptions) => ConfigNode | undefined;

/** Each parser is loaded on demand, so that no other import pays for its library. */
const PARSERS: Readonly<Record<ConfigFormat, () => Promise<Parser>>> = {
  env: async () => (await import("./env.ts")).parseEnv,
  json: async () => (await import("./json.ts")).parseJson,
  properties: async () => (await import("./properties.ts")).parseProperties,
  toml: async () => (await import("./toml.ts")).parseToml,
  yaml: async () => (await import("./yaml.ts")).parseYaml,
};

/**
 * Returns the keys and values of a configuration file, or undefined if it is blank.
 * @throws LineError
 */
export async function pairsOfConfig(
  chunks: AsyncIterable<Uint8Array>,
  format: ConfigFormat,
  options: ConfigOptions = {},
): Promise<ConfigPair[] | undefined> {
  const text = await textOfConfig(chunks);
  return (await parserOf(format))(text, options);
}

/** Loads the parser of a format. The returned function is synchronous, so that a server can account for its time. */
export async function parserOf(
  format: ConfigFormat,
): Promise<(text: string, options: ConfigOptions) => ConfigPair[] | undefined> {
  const parse = await PARSERS[format]();
  return (text, options) => {
    const root = parse(text, options);
    if (root === undefined) return undefined;
    const pairs = flatten(root, options);
    checkPaths(pairs);
    return pairs;
  };
}

/**
 * Returns the keys and values of several files, of which the later ones win.
 * @param allowsBlank  whether a file may be blank. A failed program may have left it so, and its overrides would be undone.
 *   A later file may always have only comments.
 * @throws LineError
 */
export async function pairsOfLayers(
  layers: readonly ConfigLayer[],
  options: ConfigOptions,
  allowsBlank: boolean,
): Promise<ConfigPair[]> {
  const parsed: ConfigPair[][] = [];
  const inherited = new Map<string, string>();
  for (const { file, format, chunks, documents = [undefined] } of layers)
    try {
      const text = await textOfConfig(chunks);
      const parse = await parserOf(format);
      for (const document of documents) {
        const pairs = parse(text, { ...options, document, inherited });
        const isOverride = parsed.length > 0 && /\S/.test(text);
        if (pairs === undefined && !isOverride && !allowsBlank)
          throw new LineError(1, "the file is empty", "acceptBlank");
        for (const { key, value } of pairs ?? []) inherited.set(key.toString(), value.toString());
        parsed.push(pairs?.map((pair) => ({ ...pair, file })) ?? []);
      }
    } catch (error) {
      throw error instanceof LineError ? error.inFile(file) : error;
    }
  const merged = mergeLayers(parsed);
  checkPaths(merged);
  checkVariables(merged, new Set(layers.filter(({ format }) => format === "env").map(({ file }) => file)));
  return merged;
}

/** @throws LineError */
export async function textOfConfig(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const copies: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of unlessBinary(chunks)) {
    bytes += chunk.length;
    if (bytes > FILE_BYTES_MAX)
      throw new LineError(1, `the file is larger than ${FILE_BYTES_MAX >> 20} MiB; split it`);
    copies.push(Buffer.from(chunk));
  }
  try {
    return decodeText(Buffer.concat(copies)).replace(/\r\n?/g, "\n");
  } catch (error) {
    throw error instanceof EncodingError ? new LineError(error.line, error.message) : error;
  }
}
