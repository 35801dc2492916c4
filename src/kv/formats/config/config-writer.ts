/** Writes a document as a configuration file, for `export --format`. */
import { Readable } from "node:stream";
import { type DocumentMap, documentOf } from "../../document/document.ts";
import { DocumentError } from "../../document/document-error.ts";
import { indentJson, jsonOfDocument } from "../../document/document-json.ts";
import { marksKeys } from "../../document/marks.ts";
import { LineError } from "../line-error.ts";
import { pairsOfConfig, type WrittenFormat } from "./config-file.ts";
import { marksOf } from "./config-marks.ts";
import { type EnvOptions, hasOnlyWrittenLines, writeEnv } from "./env-writer.ts";
import type { ConfigPair } from "./flatten.ts";

/** @throws DocumentError if the format cannot hold the document */
export async function textOfDocument(
  document: DocumentMap,
  format: WrittenFormat,
  options: EnvOptions = {},
): Promise<string> {
  switch (format) {
    case "env":
      return writeEnv(document, options);
    case "json":
      return `${indentJson(jsonOfDocument(document))}\n`;
    case "yaml":
      return (await import("./yaml-writer.ts")).writeYaml(document);
  }
}

/** Returns the document that an import of the pairs would store. */
export function documentOfConfig(pairs: readonly ConfigPair[]): DocumentMap {
  const marks = [...marksOf(pairs)].flatMap(([directory, names]) => [...marksKeys(directory, names)]);
  const marksPairs = marks.map(([key, text]) => ({ key: Buffer.from(key), value: Buffer.from(text) }));
  return documentOf("", [...pairs, ...marksPairs]);
}

/** Whether a file is exactly as `textOfDocument` writes it, so that it has no comments or layout to lose. */
export async function hasWrittenForm(
  content: Buffer,
  format: WrittenFormat,
  { reader }: EnvOptions = {},
): Promise<boolean> {
  // The parser follows Compose, so it cannot read what is written for the other readers.
  if (reader !== undefined) return hasOnlyWrittenLines(content.toString());
  try {
    const pairs = await pairsOfConfig(Readable.from(content), format);
    return (
      content.toString() ===
      (await textOfDocument(documentOfConfig(pairs ?? []), format, { reader: "compose" }))
    );
  } catch (error) {
    if (error instanceof LineError || error instanceof DocumentError) return false;
    throw error;
  }
}
