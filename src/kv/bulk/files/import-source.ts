/**
 * This folder reads the input of an import, and maps keys to a directory. It makes no request to a server. Start reading at
 * `openSource`, and then `ImportInput`.
 */
import { createReadStream } from "node:fs";
import { open, readFile, stat } from "node:fs/promises";
import { closing } from "../../../base/closing.ts";
import { decodeText } from "../../../base/text-encoding.ts";
import {
  type ConfigFormat,
  type ConfigLayer,
  type ConfigOptions,
  pairsOfConfig,
  pairsOfLayers,
} from "../../formats/config/config-file.ts";
import type { MarkedPath } from "../../formats/config/config-marks.ts";
import type { ConfigPair } from "../../formats/config/flatten.ts";
import { FILE_BYTES_MAX } from "../../formats/config/limits.ts";
import { type InputPair, isObjectOfDump, pairsOfFile } from "../../formats/pair-file.ts";
import { refusal } from "../base/errors.ts";
import { ScratchFile } from "../base/scratch-file.ts";
import type { Exclusions } from "../reading/exclusions.ts";
import { TreeReader } from "./tree-reader.ts";

export interface SourcePair extends InputPair {
  /** Set if the pair comes from a configuration file. */
  readonly path?: MarkedPath;
}

/** A file, pipe or directory that can be read repeatedly. Reading throws `LineError` or a system error. */
export interface ImportSource extends AsyncDisposable {
  /** True if the input came through a pipe, whose writer may have failed. */
  readonly isPiped: boolean;
  /** Set if the input is a directory. */
  readonly tree?: TreeReader;
  read(): AsyncIterable<readonly SourcePair[]>;
}

interface SourceOptions extends ConfigOptions {
  /** The prefix of the keys of a directory. */
  readonly prefix: Buffer;
  readonly exclusions: Exclusions;
  /** Whether to accept etcdctl output in which no key has a value. See `pairsOfFile`. */
  readonly allowsEmptyValues: boolean;
  /** Set if the input is a configuration file. */
  readonly format?: ConfigFormat | undefined;
}

const CHUNK_BYTES = 1 << 16;

/** Opens the input of an import: the file, pipe or directory at a path, or a stream such as standard input. */
export async function openSource(
  input: string | AsyncIterable<Uint8Array>,
  options: SourceOptions,
): Promise<ImportSource> {
  await using files = new AsyncDisposableStack();
  if (typeof input !== "string") return fileSource(await spooled(input, files), true, options, files.move());
  const file = files.use(closing(await open(input)));
  const stats = await file.stat();
  if (stats.isFile()) return fileSource(file, false, options, files.move());
  if (!stats.isDirectory())
    return fileSource(await spooled(file.createReadStream(), files), true, options, files.move());
  if (options.format !== undefined) throw refusal("configDirectory", input);
  const tree = new TreeReader(input, options.prefix, options.exclusions);
  return { isPiped: false, tree, read: () => tree.read(), [Symbol.asyncDispose]: async () => {} };
}

/** One of several configuration files, at a path or in a stream. */
export interface LayerInput extends Omit<ConfigLayer, "chunks"> {
  readonly input: string | AsyncIterable<Uint8Array>;
}

/** Reads configuration files, and merges them into the input of an import. See `pairsOfLayers`. */
export async function openLayers(
  inputs: readonly LayerInput[],
  options: ConfigOptions,
  allowsBlank: boolean,
): Promise<ImportSource> {
  let isPiped = false;
  async function* chunksOf(input: LayerInput["input"]): AsyncGenerator<Uint8Array> {
    const stats = typeof input === "string" ? await stat(input) : undefined;
    if (stats?.isDirectory()) throw refusal("configDirectory", String(input));
    isPiped ||= stats?.isFile() !== true;
    yield* typeof input === "string" ? createReadStream(input) : input;
  }
  const layers = inputs.map((layer) => ({ ...layer, chunks: chunksOf(layer.input) }));
  const pairs = (await pairsOfLayers(layers, options, allowsBlank)).map(sourcePairOf);
  return memorySource(pairs, isPiped);
}

export function memorySource(pairs: readonly SourcePair[], isPiped: boolean = false): ImportSource {
  async function* read(): AsyncGenerator<readonly SourcePair[]> {
    yield pairs;
  }
  return { isPiped, read, [Symbol.asyncDispose]: async () => {} };
}

/** Whether a file begins as an export does. */
export async function isExportFile(path: string): Promise<boolean> {
  for await (const [first] of pairsOfFile(createReadStream(path)))
    if (first !== undefined) return first.hasExportFormat === true;
  return false;
}

/** Whether a file begins with a JSON object that is no part of an export, or of another store's dump. */
export async function isJsonDocument(path: string): Promise<boolean> {
  const { firstNames } = await import("../../formats/config/json.ts");
  // The dump of a larger store is no configuration file in any case.
  if ((await stat(path)).size > FILE_BYTES_MAX) return false;
  const names = firstNames(decodeText(await readFile(path)));
  return names !== undefined && !isObjectOfDump(names);
}

/** @param files  the open files, which the source then owns */
function fileSource(
  file: Pick<ScratchFile, "read">,
  isPiped: boolean,
  options: SourceOptions,
  files: AsyncDisposableStack,
): ImportSource {
  const { allowsEmptyValues, format } = options;
  async function* chunks(): AsyncGenerator<Uint8Array> {
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
    for (let at = 0; ;) {
      const { bytesRead } = await file.read(buffer, 0, CHUNK_BYTES, at);
      if (bytesRead === 0) return;
      at += bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
  }
  return {
    isPiped,
    read:
      format === undefined
        ? () => pairsOfFile(chunks(), allowsEmptyValues)
        : configReader(chunks, format, options),
    [Symbol.asyncDispose]: () => files.disposeAsync(),
  };
}

/** Returns the `read` of a configuration file, which is parsed only once. */
function configReader(
  chunks: () => AsyncIterable<Uint8Array>,
  format: ConfigFormat,
  options: ConfigOptions,
): ImportSource["read"] {
  let pairs: SourcePair[] | undefined;
  return async function* () {
    pairs ??= (await pairsOfConfig(chunks(), format, options))?.map(sourcePairOf);
    if (pairs !== undefined) yield pairs;
  };
}

export function sourcePairOf(pair: ConfigPair): SourcePair {
  return { key: pair.key, value: pair.value, line: pair.line, expiry: "permanent", path: pair };
}

/** Copies the input to a temporary file. */
async function spooled(input: AsyncIterable<Uint8Array>, files: AsyncDisposableStack): Promise<ScratchFile> {
  const file = files.use(new ScratchFile());
  for await (const chunk of input) await file.append(chunk);
  return file;
}
