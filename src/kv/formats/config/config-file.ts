/**
 * This folder turns `.env`, JSON and YAML files into keys, for `import --format`. Each parser builds the tree of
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

export type ConfigFormat = "env" | "json" | "yaml";

export type { ConfigOptions };

/** One of several files that are merged. */
export interface ConfigLayer {
  readonly file: string;
  readonly format: ConfigFormat;
  readonly chunks: AsyncIterable<Uint8Array>;
}

/** Parses text whose lines end with a line feed. Returns undefined if it has only blank lines and comments. */
type Parser = (text: string, options: ConfigOptions) => ConfigNode | undefined;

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
  options: ConfigOptions = {},
): Promise<ConfigPair[] | undefined> {
  const text = await textOf(chunks);
  const parse = await PARSERS[format]();
  const root = parse(text, options);
  if (root === undefined) return undefined;
  const pairs = flatten(root);
  checkPaths(pairs);
  return pairs;
}

/**
 * Returns the keys and values of several files, of which the later ones win.
 * @param allowsBlank  whether a file may be blank. A failed program may have left it so, and its overrides would be undone.
 * @throws LineError
 */
export async function pairsOfLayers(
  layers: readonly ConfigLayer[],
  options: ConfigOptions,
  allowsBlank: boolean,
): Promise<ConfigPair[]> {
  const parsed: ConfigPair[][] = [];
  for (const { file, format, chunks } of layers) {
    const pairs = await pairsOfConfig(chunks, format, options).catch((error: unknown) => {
      throw error instanceof LineError ? error.inFile(file) : error;
    });
    if (pairs === undefined && !allowsBlank)
      throw new LineError(1, "the file is empty", "acceptBlank").inFile(file);
    parsed.push(pairs?.map((pair) => ({ ...pair, file })) ?? []);
  }
  const merged = mergeLayers(parsed);
  checkPaths(merged);
  checkVariables(merged, new Set(layers.filter(({ format }) => format === "env").map(({ file }) => file)));
  return merged;
}

async function textOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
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
