/** Parses TOML files. The library's syntax tree keeps lines, and the digits of numbers and dates. */
import { type AST, ParseError, parseTOML } from "toml-eslint-parser";
import {
  type ConfigList,
  type ConfigMap,
  type ConfigNode,
  type ConfigScalar,
  emptyMap,
} from "./config-tree.ts";
import { DEPTH_MAX, tooDeep } from "./limits.ts";
import { syntaxError } from "./syntax-error.ts";

/** @throws LineError */
export function parseToml(text: string): ConfigMap | undefined {
  const root = emptyMap(1);
  for (const item of syntaxTreeOf(text).body[0].body) {
    if (item.type === "TOMLKeyValue") addPairs(root, [item], 0);
    else addPairs(mapAt(root, item.resolvedKey, item.loc.start.line), item.body, 0);
  }
  return root.entries.size === 0 ? undefined : root;
}

function syntaxTreeOf(text: string): AST.TOMLProgram {
  try {
    return parseTOML(text, { tomlVersion: "1.1" });
  } catch (error) {
    if (error instanceof ParseError)
      throw syntaxError(text, error.lineNumber, `this is not TOML: ${error.message}`);
    throw error instanceof RangeError ? tooDeep(1) : error;
  }
}

/**
 * Returns the table at a path, and creates what is missing. The parser has already rejected conflicting definitions.
 * @param path  names, and positions in arrays of tables
 */
function mapAt(root: ConfigMap, path: readonly (string | number)[], line: number): ConfigMap {
  let node: ConfigNode = root;
  for (const [at, step] of path.entries()) {
    const created: ConfigNode =
      typeof path[at + 1] === "number" ? { kind: "list", line, items: [] } : emptyMap(line);
    if (typeof step === "number") {
      const { items } = node as ConfigList;
      items[step] ??= created;
      node = items[step];
    } else node = (node as ConfigMap).entries.getOrInsert(step, { name: step, line, value: created }).value;
  }
  return node as ConfigMap;
}

function addPairs(map: ConfigMap, pairs: readonly AST.TOMLKeyValue[], depth: number): ConfigMap {
  for (const { key, value, loc } of pairs) {
    const { line } = loc.start;
    const names = key.keys.map((part) => (part.type === "TOMLBare" ? part.name : part.value));
    const name = names.pop()!;
    mapAt(map, names, line).entries.set(name, { name, line, value: nodeOf(value, depth + 1) });
  }
  return map;
}

function nodeOf(node: AST.TOMLContentNode, depth: number): ConfigNode {
  const { line } = node.loc.start;
  if (depth > DEPTH_MAX) throw tooDeep(line);
  if (node.type === "TOMLInlineTable") return addPairs(emptyMap(line), node.body, depth);
  if (node.type === "TOMLArray")
    return { kind: "list", line, items: node.elements.map((item) => nodeOf(item, depth + 1)) };
  return scalarOf(node, line);
}

/** A number gets its form in JSON. A date, `inf` and `nan` have none, and become strings. */
function scalarOf(node: AST.TOMLValue, line: number): ConfigScalar {
  switch (node.kind) {
    case "string":
      return { kind: "string", line, text: node.value, isQuoted: true };
    case "boolean":
      return { kind: "boolean", line, text: String(node.value) };
    case "integer":
      return { kind: "number", line, text: String(node.bigint) };
    case "float":
      return {
        kind: Number.isFinite(node.value) ? "number" : "string",
        line,
        text: node.number.replace(/^\+/, ""),
      };
    default:
      return { kind: "string", line, text: node.datetime };
  }
}
