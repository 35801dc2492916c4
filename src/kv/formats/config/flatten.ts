import { hasSameContent } from "../../document/document-json.ts";
import { LineError } from "../line-error.ts";
import { type MarkedPath, markOf } from "./config-marks.ts";
import type { ConfigOptions } from "./config-options.ts";
import type { ConfigMap, ConfigNode } from "./config-tree.ts";
import { DEPTH_MAX, SizeBudget, tooDeep } from "./limits.ts";

export interface ConfigPair extends MarkedPath {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly line: number;
  /** The name of the file, if the input has several. */
  readonly file?: string;
}

/**
 * Returns a pair for each scalar, list and empty map. Its key is the path of names that leads to it, joined by slashes.
 * @throws LineError
 */
export function flatten(root: ConfigNode, options: ConfigOptions): ConfigPair[] {
  if (root.kind !== "map")
    throw new LineError(
      root.line,
      `expected names with values, but found ${root.kind === "list" ? "a list" : "a single value"}`,
      "checkConfigFormat",
    );
  return [...new Flattener(options).pairsIn(root, [], undefined)];
}

/** Checks the limits as it goes, because a tree with shared nodes can be far larger than its file. */
class Flattener {
  private readonly budget: SizeBudget;
  private readonly storedJson: ConfigOptions["storedJson"];

  constructor({ limits, storedJson }: ConfigOptions) {
    this.budget = new SizeBudget(limits);
    this.storedJson = storedJson;
  }

  *pairsIn(
    map: ConfigMap,
    path: readonly string[],
    unquotedAbove: MarkedPath["unquoted"],
  ): Generator<ConfigPair, void> {
    const depth = path.length + 1;
    for (const { name, line, value, isUnquoted } of map.entries.values()) {
      this.countValue(depth, line);
      const unquoted = isUnquoted ? [...(unquotedAbove ?? []), path.length] : unquotedAbove;
      // No variable has a slash in its name, so a slash in a `.env` file separates levels.
      const names = value.kind === "untyped" ? name.split("/") : [...path, name];
      const stored = this.storedJson?.get(names.join("/"));
      if (value.kind === "map" && value.entries.size > 0 && !stored?.startsWith("{")) {
        yield* this.pairsIn(value, names, unquoted);
        continue;
      }
      let text = "text" in value ? this.counted(value.text, line) : this.jsonOf(value, depth, line);
      if (stored !== undefined && !("text" in value) && hasSameContent(stored, text)) text = stored;
      const key = utf8Of(this.counted(names.join("/"), line), line);
      const mark = names.length === depth ? markOf(name, value) : undefined;
      yield { key, value: utf8Of(text, line), line, names, mark, unquoted };
    }
  }

  /** Returns the JSON for a node. The line is that of the entry whose value contains it. */
  private jsonOf(node: ConfigNode, depth: number, line: number): string {
    const inner = (child: ConfigNode): string => {
      this.countValue(depth + 1, line);
      return this.jsonOf(child, depth + 1, line);
    };
    const quoted = (text: string): string => this.counted(JSON.stringify(text), line);
    switch (node.kind) {
      case "untyped":
      case "string":
        if (node.typeProblem !== undefined) throw new LineError(node.line, node.typeProblem);
        return quoted(node.text);
      case "boolean":
        return this.counted(node.text.toLowerCase(), line);
      case "number":
        return this.counted(node.text, line);
      case "null":
        return "null";
      case "list":
        return `[${node.items.map(inner).join(",")}]`;
      case "map": {
        const fields = [...node.entries.values()].map(({ name, value }) => `${quoted(name)}:${inner(value)}`);
        return `{${fields.join(",")}}`;
      }
    }
  }

  private countValue(depth: number, line: number): void {
    if (depth > DEPTH_MAX) throw tooDeep(line);
    this.budget.addValue(line);
  }

  private counted(text: string, line: number): string {
    this.budget.addText(text, line);
    return text;
  }
}

function utf8Of(text: string, line: number): Buffer {
  if (/\p{Surrogate}/u.test(text))
    throw new LineError(line, "the text is not Unicode, because an escape gives half of a surrogate pair");
  return Buffer.from(text);
}
