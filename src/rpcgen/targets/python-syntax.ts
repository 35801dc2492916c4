/** Formats Python statements and comments as lines of text. */
import type { Doc } from "../syntax/ast.ts";
import type { Import } from "./target-module.ts";

const WIDTH = 110;

export const indent = (lines: readonly string[]): string[] => lines.map((line) => line && `    ${line}`);
export const suite = (head: string, lines: readonly string[]): string[] => [
  `${head}:`,
  ...indent(lines.length > 0 ? lines : ["pass"]),
];
export const comment = (doc: Doc): string[] => doc.map((line) => `# ${line}`.trimEnd());

export function docstring(doc: Doc): string[] {
  const lines = doc.map((line) => line.replace(/\\|"(?="|$)/g, "\\$&"));
  if (lines.length < 2) return lines.map((line) => `"""${line}"""`);
  return [`"""${lines[0]}`, ...lines.slice(1), '"""'];
}

/** Formats the call `head(a, b)`, with one argument per line if it is too long. */
export function call(head: string, args: readonly string[]): string[] {
  const line = `${head}(${args.join(", ")})`;
  return line.length < WIDTH - 8 ? [line] : [`${head}(`, ...indent(args.map((arg) => `${arg},`)), ")"];
}

/** Imports the module instead of its names, which also works if modules import each other. */
export function importStatement({ path, alias }: Import): string {
  const [, parent, name] = /^(\.+|\..*(?=\.))\.?(\w+)$/.exec(path) ?? [];
  return parent === undefined ? `import ${path} as ${alias}` : `from ${parent} import ${name} as ${alias}`;
}
