/** Parses Java's `.properties` files. A dotted name stays one name, because `a.b` can have a value beside `a.b.c`. */
import { Properties, type PropertyNode } from "properties-file/parser";
import type { ConfigOptions } from "./config-options.ts";
import { addEntry, type ConfigMap, emptyMap } from "./config-tree.ts";
import { chooseDocument, type FileDocument } from "./documents.ts";

/** Spring Boot starts another document at such a comment. */
const SEPARATOR = /^[#!]---\s*$/;

interface PropertiesDocument extends FileDocument {
  readonly properties: readonly PropertyNode[];
}

/** @throws LineError */
export function parseProperties(text: string, { document: position }: ConfigOptions): ConfigMap | undefined {
  const document = chooseDocument(documentsOf(text), position);
  if (!document?.hasContent) return undefined;
  const map = emptyMap(document.line);
  for (const { key, value, startingLineNumber: line } of document.properties)
    addEntry(map, { name: key, line, value: { kind: "string", line, text: value, isQuoted: true } });
  return map;
}

function* documentsOf(text: string): Generator<PropertiesDocument, void> {
  let line = 1;
  let properties: PropertyNode[] = [];
  for (const node of new Properties(text).nodes) {
    if (node.type === "property") properties.push(node);
    if (node.type !== "comment" || !SEPARATOR.test(node.rawLine)) continue;
    yield { line, properties, hasContent: properties.length > 0 };
    line = node.lineNumber;
    properties = [];
  }
  yield { line, properties, hasContent: properties.length > 0 };
}
