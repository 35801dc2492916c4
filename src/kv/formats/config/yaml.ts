/** Parses YAML files. The failsafe schema leaves every scalar a string, so `no`, `007` and dates keep their text. */
import {
  Composer,
  type CST,
  type Document,
  isAlias,
  isMap,
  isScalar,
  Lexer,
  LineCounter,
  type ParsedNode,
  Parser,
  type Scalar,
  type YAMLMap,
  type YAMLSeq,
} from "yaml";
import { LineError } from "../line-error.ts";
import type { ConfigOptions } from "./config-options.ts";
import { addEntry, type ConfigEntry, type ConfigMap, type ConfigNode, emptyMap } from "./config-tree.ts";
import { chooseDocument, type FileDocument } from "./documents.ts";
import { DEPTH_MAX, FILE_LIMITS, SizeBudget, tooDeep } from "./limits.ts";
import { syntaxError } from "./syntax-error.ts";
import { mayHaveType, STRING_TAGS, scalarOf } from "./yaml-scalar.ts";

/** The number of tokens that the parser may hold for each value. An entry with its indentation and line end has eight. */
const TOKENS_PER_VALUE = 10;
/** Besides the maps and lists, the parser's stack holds the document and the current scalar. */
const STACK_MAX = DEPTH_MAX + 2;

const STANDARD_TAG_PREFIX = "tag:yaml.org,2002:";
/** The tags that only name a type. Any other tag, such as `!include` or `!!binary`, means that the text is not the value. */
const TYPE_TAGS = [...STRING_TAGS, "!!int", "!!float", "!!bool", "!!null", "!!timestamp", "!!seq", "!!map"];
const MERGE_KEY = "<<";

/** Matches the slashes that begin a name such as `//server/share`. A space, a quote, a brace or a third slash shows a comment instead. */
const SLASHES_OF_NAME = /^\/\/(?![\s"'{/])/;
const STARTS_LIKE_JSON = /^\s*(?:\{(?!\{)|\/\*|\/\/(?!.*:(?:\s|$)))/;
/** Matches a comment in unquoted text. JSON has its paths and patterns in quotes, but YAML need not. */
const COMMENT_IN_JSON = /(?<!:)\/\/|\/\*/;
const COMMENT_IN_YAML = /(?:^|\s)(?:\/\/|\/\*+)\s/;
/** Matches a name that follows a comment, or that was commented out. */
const COMMENT_BEFORE_NAME = /^(?:\/\/|\/\*[^*/].*?\*\/)/;
/** The library's messages that quote the file, which may hold a password there, and what replaces them. */
const QUOTING_MESSAGES: readonly (readonly [RegExp, string])[] = [
  [/^Plain value cannot start/, "a value starts with a reserved character; write the value in quotes"],
  [/^Block scalar header includes/, "text follows a | or > on its line; write the value in quotes"],
  [/^Invalid escape sequence/, "a backslash starts no valid escape; write it twice, or use single quotes"],
  [
    /^(?:Could not resolve|Not a valid|Verbatim|The .* tag has no|URIError|URI malformed)/,
    "a tag is invalid; if it is text, write it in quotes",
  ],
  [/^Not a YAML token/, "unexpected text"],
];
const NOT_A_COMMENT =
  "// and /* start no comment in YAML, so they would become part of a key or value; start a comment with #, or put the text in quotes";

/** @throws LineError */
export function parseYaml(
  text: string,
  { document: position, limits = FILE_LIMITS }: ConfigOptions,
): ConfigNode | undefined {
  const lines = new LineCounter();
  const tokens = tokensOf(text, lines, TOKENS_PER_VALUE * limits.values);
  const { document } = chooseDocument(validDocuments(text, tokens, lines), position) ?? {};
  if (document === undefined) return undefined;
  const isLikeJson =
    STARTS_LIKE_JSON.test(text) || (isMap(document.contents) && document.contents.flow === true);
  const comment = isLikeJson ? COMMENT_IN_JSON : COMMENT_IN_YAML;
  const root = new Converter(lines, comment, new SizeBudget(limits)).convert(document.contents, 1);
  return root.kind === "null" ? undefined : root;
}

function* validDocuments(
  text: string,
  tokens: Iterable<CST.Token>,
  lines: LineCounter,
): Generator<FileDocument & { document: Document.Parsed }, void> {
  for (const document of documentsOf(text, tokens)) {
    const [error] = document.errors;
    if (error !== undefined) throw notYaml(text, lines.linePos(error.pos[0]).line, error.message);
    yield { document, line: lines.linePos(document.range[0]).line, hasContent: hasContent(document) };
  }
}

function hasContent({ contents }: Document.Parsed): boolean {
  if (!isScalar(contents)) return contents !== null;
  return contents.type !== "PLAIN" || contents.source !== "" || contents.tag !== undefined;
}

function* documentsOf(text: string, tokens: Iterable<CST.Token>): Generator<Document.Parsed, void> {
  // `addEntry` finds repeated names. The library's own check takes quadratic time.
  const composer = new Composer({ schema: "failsafe", resolveKnownTags: false, uniqueKeys: false });
  // The library collects every error. For a large file of another format, their stack traces would take gigabytes.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    yield* composer.compose(tokens, true, text.length);
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}

function notYaml(text: string, line: number, message: string): LineError {
  const [, problem = message] = QUOTING_MESSAGES.find(([start]) => start.test(message)) ?? [];
  const remedy = STARTS_LIKE_JSON.test(text) ? "readAsJson" : undefined;
  return syntaxError(
    text,
    line,
    `this is not YAML: ${problem.slice(0, 200).replace(/\p{Cc}/gu, "?")}`,
    remedy,
  );
}

/** Runs the parser token by token, to stop before an extreme file exhausts the memory or the stack. */
function* tokensOf(text: string, lines: LineCounter, tokensMax: number): Generator<CST.Token, void> {
  const parser = new Parser(lines.addNewLine);
  const currentLine = (): number => lines.linePos(parser.offset).line;
  lines.addNewLine(0);
  let tokens = 0;
  for (const lexeme of new Lexer().lex(text)) {
    for (const token of parser.next(lexeme)) {
      if (token.type === "error") throw notYaml(text, lines.linePos(token.offset).line, token.message);
      yield token;
    }
    if (parser.stack.length > STACK_MAX) throw tooDeep(currentLine());
    tokens += 1;
    if (tokens > tokensMax)
      throw new LineError(currentLine(), `the file has more than ${tokensMax} YAML tokens`, "splitFile");
  }
  yield* parser.end();
}

/** Converts the library's nodes in the order of the file, in which an anchor precedes its aliases. */
class Converter {
  private readonly lines: LineCounter;
  /** Matches unquoted text that was probably meant as a comment. */
  private readonly comment: RegExp;
  private readonly budget: SizeBudget;
  private readonly anchors = new Map<string, ConfigNode>();

  constructor(lines: LineCounter, comment: RegExp, budget: SizeBudget) {
    this.budget = budget;
    this.lines = lines;
    this.comment = comment;
  }

  /**
   * @param parentLine  the line for a value that is left out
   * @param isName  whether the node is a name, which `nameOf` checks for comments
   */
  convert(node: ParsedNode | null, parentLine: number, isName = false): ConfigNode {
    if (node === null) return { kind: "null", line: parentLine, text: "" };
    const { line } = this.lines.linePos(node.range[0]);
    if (isAlias(node)) return this.anchored(node.source, line);
    const tag = node.tag?.replace(STANDARD_TAG_PREFIX, "!!");
    if (tag !== undefined && !TYPE_TAGS.includes(tag))
      throw new LineError(
        line,
        "a value starts with !, which begins a tag that is not supported; write the value itself, in quotes",
      );
    if (!isName && isScalar(node) && node.type === "PLAIN" && this.comment.test(node.source))
      throw new LineError(line, NOT_A_COMMENT, "readAsJson");
    // An alias inside this node must not find an earlier anchor of the same name.
    if (node.anchor !== undefined) this.anchors.delete(node.anchor);
    let converted: ConfigNode;
    if (isScalar(node)) converted = scalarOf(node, tag, line);
    else if (isMap(node)) converted = this.mapOf(node, line);
    else converted = this.listOf(node, line);
    if (node.anchor !== undefined) this.anchors.set(node.anchor, converted);
    return converted;
  }

  private listOf(node: YAMLSeq.Parsed, line: number): ConfigNode {
    return { kind: "list", line, items: node.items.map((item) => this.convert(item, line)) };
  }

  private anchored(name: string, line: number): ConfigNode {
    const node = this.anchors.get(name);
    if (node !== undefined) return node;
    throw new LineError(
      line,
      "a value starts with *, but is no alias of a value that ends before it; if it is text, write it in quotes",
    );
  }

  private mapOf({ items }: YAMLMap.Parsed, mapLine: number): ConfigMap {
    const map = emptyMap(mapLine);
    let merge: ConfigEntry | undefined;
    for (const { key, value } of items) {
      const { line } = this.lines.linePos(key.range[0]);
      const name = this.nameOf(key, line, value !== null);
      const isUnquoted = isScalar(key) && key.type === "PLAIN" && key.tag === undefined && mayHaveType(name);
      const entry = { name, line, value: this.convert(value, line), isUnquoted };
      addEntry(map, entry);
      if (name === MERGE_KEY && isScalar(key) && key.type === "PLAIN") merge = entry;
    }
    if (merge !== undefined) this.merge(map, merge);
    return map;
  }

  private nameOf(key: ParsedNode, line: number, hasColon: boolean): string {
    const converted = this.convert(key, line, true);
    if (isScalar(key) && key.type === "PLAIN" && key.source.startsWith("\u00a0"))
      throw new LineError(line, "the line is indented with a no-break space; use ordinary spaces");
    if (isScalar(key) && key.type === "PLAIN" && this.hasComment(key, hasColon))
      throw new LineError(line, NOT_A_COMMENT, "readAsJson");
    if (isScalar(key)) return key.source;
    if ("text" in converted && converted.kind !== "null") return converted.text;
    throw new LineError(line, "a name must be text; write a placeholder such as {{ name }} in quotes");
  }

  /** Whether an unquoted name has a comment. Two slashes at its start are data if the name and its colon are on one line. */
  private hasComment({ source, range: [start, end] }: Scalar.Parsed, hasColon: boolean): boolean {
    const isOneLine = this.lines.linePos(start).line === this.lines.linePos(end).line;
    const text = hasColon && isOneLine ? source.replace(SLASHES_OF_NAME, "") : source;
    return COMMENT_BEFORE_NAME.test(text) || this.comment.test(text);
  }

  /** Replaces a merge key with the entries that the map lacks (https://yaml.org/type/merge.html). */
  private merge({ entries }: ConfigMap, { line, value }: ConfigEntry): void {
    entries.delete(MERGE_KEY);
    for (const source of value.kind === "list" ? value.items : [value]) {
      if (source.kind !== "map") throw new LineError(line, `${MERGE_KEY} needs a map or a list of maps`);
      this.budget.addValue(line);
      for (const entry of source.entries.values()) {
        this.budget.addValue(line);
        if (!entries.has(entry.name)) entries.set(entry.name, entry);
      }
    }
  }
}
