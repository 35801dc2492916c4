/**
 * Writes YAML that readers of versions 1.1 and 1.2 understand alike. The `yaml` library writes for one version, and converts
 * numbers to JavaScript's.
 */
import type { DocumentMap, DocumentNode, DocumentValue } from "../../document/document.ts";
import { DocumentError } from "../../document/document-error.ts";
import { LineError } from "../line-error.ts";
import type { ConfigNode } from "./config-tree.ts";
import { parseJson } from "./json.ts";
import { DEPTH_MAX, type SizeBudget } from "./limits.ts";
import { dependsOnReader, isStringInOldYaml, mayHaveType } from "./yaml-scalar.ts";

type Node = DocumentNode | ConfigNode;

/** Matches words, paths and URLs. Any other string gets quotes. */
const PLAIN = /^(?:[A-Za-z_]|\/(?!\/))(?:[\w./@+=,-]|:(?=[\w/])| (?=\w)){0,200}$/;
/** Matches the words that some reader takes for a boolean, a null or an exponent. */
const KEYWORD = /^(?:y|n|yes|no|on|off|true|false|null|e[+-]?\d+)$/i;
/** Matches what a literal block cannot hold: space at its start, a blank line at its end, and invisible characters. */
const NOT_IN_BLOCK = /^\s|\s\n$|[^\S\n]$|\n[ \t]+\n|[^\P{C}\n\t]|[\u2028\u2029]/u;
/** The characters that JSON leaves as they are, but that YAML forbids or takes for a line end. */
const UNPRINTABLE = /[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]/g;
/** A string gets quotes if the indentation of its lines would be this many times as long as the string. */
const BLOCK_GROWTH_MAX = 8;
/** YAML limits a name to this length, unless `?` introduces it. */
const IMPLICIT_NAME_MAX = 1024;

/**
 * @param budget  limits the items of all lists and objects together
 * @throws DocumentError
 */
export function writeYaml(document: DocumentMap, budget?: SizeBudget): string {
  return `${blockOf(document, "", budget) ?? "{}"}\n`;
}

/** Returns the lines of a map or list, of which the first lacks its indentation. Returns undefined if there are no entries. */
function blockOf(node: Node, indent: string, budget: SizeBudget | undefined): string | undefined {
  const inner = `${indent}  `;
  const lines: string[] = [];
  if (node.kind === "list")
    for (const item of node.items) lines.push(`- ${blockOf(item, inner, budget) ?? scalarOf(item, inner)}`);
  if (node.kind === "map")
    for (const [name, entry] of node.entries) {
      const value = "value" in entry ? entry.value : withJsonParsed(entry, budget);
      const block = blockOf(value, inner, budget);
      const rest = block === undefined ? ` ${scalarOf(value, inner)}` : `\n${inner}${block}`;
      const isUnquoted = "unquotedNames" in node && node.unquotedNames?.has(name) && mayHaveType(name);
      lines.push(`${nameOf(isUnquoted ? name : stringOf(name), indent)}:${rest}`);
    }
  return lines.length === 0 ? undefined : lines.join(`\n${indent}`);
}

function withJsonParsed(node: DocumentNode, budget: SizeBudget | undefined): Node {
  if (node.kind !== "json") return node;
  try {
    return parseJson(node.text, {}, budget)!;
  } catch (error) {
    throw error instanceof LineError ? notInYaml(node) : error;
  }
}

function notInYaml({ key }: DocumentValue): DocumentError {
  return new DocumentError(
    "NOT_IN_FORMAT",
    key,
    `has JSON with a repeated name, more than ${DEPTH_MAX} levels or too many values for YAML; export it as JSON`,
  );
}

function nameOf(text: string, indent: string): string {
  return text.length < IMPLICIT_NAME_MAX ? text : `? ${text}\n${indent}`;
}

/** Formats a scalar, or an empty map or list. */
function scalarOf(node: Node, indent: string): string {
  if (node.kind === "map") return "{}";
  if (node.kind === "list") return "[]";
  if (node.kind === "null") return "null";
  const { kind, text } = node;
  const mark = "mark" in node ? node.mark : undefined;
  const wasUnquoted = mark === "unquoted";
  // Unlike another spelling of the number, the tag lets an import store the same text again.
  if (kind === "number" && isStringInOldYaml(text) && !wasUnquoted) return `!!float ${text}`;
  if (kind !== "string") return text;
  if (wasUnquoted && dependsOnReader(text)) return text;
  const lines = text.split("\n").length;
  if (lines === 1 || lines * indent.length > BLOCK_GROWTH_MAX * text.length || NOT_IN_BLOCK.test(text))
    return mark === "string" ? quoted(text) : stringOf(text);
  const header = text.endsWith("\n") ? "|" : "|-";
  return `${header}\n${text.replace(/\n$/, "").replace(/^(?=.)/gm, indent)}`;
}

function stringOf(text: string): string {
  return PLAIN.test(text) && !KEYWORD.test(text) ? text : quoted(text);
}

function quoted(text: string): string {
  return JSON.stringify(text).replace(
    UNPRINTABLE,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
