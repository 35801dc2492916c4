/**
 * Parses JSON files, which may have comments and trailing commas. `JSON.parse` would also round long numbers, turn 1.10 into
 * 1.1, and hide repeated names.
 */
import { createScanner, printParseErrorCode, visit } from "jsonc-parser";
import type { ConfigOptions } from "./config-options.ts";
import { addEntry, type ConfigList, type ConfigMap, type ConfigNode, emptyMap } from "./config-tree.ts";
import { DEPTH_MAX, SizeBudget, tooDeep } from "./limits.ts";
import { syntaxError } from "./syntax-error.ts";

const PROBLEMS: Readonly<Record<ReturnType<typeof printParseErrorCode>, string>> = {
  InvalidSymbol: "unexpected text; write names and strings in double quotes, and start a comment with //",
  InvalidNumberFormat: "a number is invalid",
  PropertyNameExpected: "expected a name in double quotes",
  ValueExpected: "expected a value",
  ColonExpected: "a : is missing",
  CommaExpected: "a comma is missing, or a value needs quotes",
  CloseBraceExpected: "a } is missing, or the input is cut off",
  CloseBracketExpected: "a ] is missing, or the input is cut off",
  EndOfFileExpected: "more text follows the document",
  InvalidCommentToken: "a comment is invalid",
  UnexpectedEndOfComment: "a comment has no closing */",
  UnexpectedEndOfString: 'a " is missing',
  UnexpectedEndOfNumber: "a number is incomplete",
  InvalidUnicode: "\\u needs four hex digits",
  InvalidEscapeCharacter: "a string has an invalid escape; write a backslash as \\\\",
  InvalidCharacter: "a string has a control character; write a tab as \\t",
  "<unknown ParseErrorCode>": "the syntax is invalid",
};

/**
 * @param budget  shared if several texts have one limit
 * @throws LineError
 */
export function parseJson(
  text: string,
  { limits }: ConfigOptions = {},
  budget: SizeBudget = new SizeBudget(limits),
): ConfigNode | undefined {
  const tree = new TreeBuilder(budget);
  // The parser counts lines from 0.
  visit(
    text,
    {
      onObjectBegin: (_offset, _length, line) => tree.open(emptyMap(line + 1)),
      onArrayBegin: (_offset, _length, line) => tree.open({ kind: "list", line: line + 1, items: [] }),
      onObjectEnd: () => tree.close(),
      onArrayEnd: () => tree.close(),
      onObjectProperty: (name, _offset, _length, line) => tree.startEntry(name, line + 1),
      onLiteralValue(value: unknown, offset, length, line) {
        if (value === null) tree.add({ kind: "null", line: line + 1, text: "" });
        else if (typeof value === "string")
          tree.add({ kind: "string", line: line + 1, text: value, isQuoted: true });
        else if (typeof value === "boolean")
          tree.add({ kind: "boolean", line: line + 1, text: String(value) });
        else tree.add({ kind: "number", line: line + 1, text: text.slice(offset, offset + length) });
      },
      onError(code, _offset, _length, line) {
        const name = printParseErrorCode(code);
        const remedy = name === "EndOfFileExpected" ? "readAsPairs" : undefined;
        throw syntaxError(text, line + 1, `this is not JSON: ${PROBLEMS[name]}`, remedy);
      },
    },
    { allowTrailingComma: true, allowEmptyContent: true },
  );
  return tree.root;
}

/** Returns the names of the object with which some JSON begins, or undefined if it begins otherwise. It may be cut off. */
export function firstNames(text: string): Set<string> | undefined {
  const scanner = createScanner(text, true);
  const next = (): string => {
    scanner.scan();
    return text.slice(scanner.getTokenOffset(), scanner.getPosition());
  };
  if (next() !== "{") return undefined;
  const names = new Set<string>();
  let previous = "";
  for (let depth = 1, token = next(); depth > 0 && token !== ""; token = next()) {
    if (token === ":" && depth === 1) names.add(previous);
    if (token === "{" || token === "[") depth += 1;
    if (token === "}" || token === "]") depth -= 1;
    previous = scanner.getTokenValue();
  }
  return names;
}

/** Builds the tree from the parser's events. */
class TreeBuilder {
  root: ConfigNode | undefined;
  private readonly budget: SizeBudget;
  private readonly enclosing: (ConfigMap | ConfigList)[] = [];
  private entry = { name: "", line: 0 };

  constructor(budget: SizeBudget) {
    this.budget = budget;
  }

  open(node: ConfigMap | ConfigList): void {
    this.add(node);
    this.enclosing.push(node);
  }

  close(): void {
    this.enclosing.pop();
  }

  startEntry(name: string, line: number): void {
    this.entry = { name, line };
  }

  add(node: ConfigNode): void {
    const parent = this.enclosing.at(-1);
    if (parent === undefined) {
      this.root = node;
      return;
    }
    if (this.enclosing.length > DEPTH_MAX) throw tooDeep(node.line);
    this.budget.addValue(node.line);
    if (parent.kind === "list") parent.items.push(node);
    else addEntry(parent, { ...this.entry, value: node });
  }
}
