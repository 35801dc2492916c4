/** What the tests of the compiler share. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type CompileOptions, compile, RpcgenError, Source } from "../../src/rpcgen/index.ts";
import { Limits } from "../../src/rpcgen/preprocess/limits.ts";
import { type Preprocessed, preprocess } from "../../src/rpcgen/preprocess/preprocessor.ts";
import { Project } from "../../src/rpcgen/project/project.ts";
import { Report } from "../../src/rpcgen/report.ts";
import type { Model } from "../../src/rpcgen/resolve/model.ts";

export const ROOT: string = join(dirname(fileURLToPath(import.meta.url)), "..", "..");

/** The report on a file that has errors; empty for one that has none. */
export function errorsOf(text: string, options: CompileOptions = {}): string {
  try {
    compile(new Source(text, "test.x"), options);
    return "";
  } catch (error) {
    if (!(error instanceof RpcgenError)) throw error;
    return error.message;
  }
}

/** The code without its head: neither the line that says where it is from nor imports. */
export function codeOf(text: string, options?: CompileOptions): string {
  const code = compile(new Source(text, "test.x"), options);
  return code
    .replace(/^\/\/ Generated.*\n/, "")
    .replace(/^import [^;]*;\n/gm, "")
    .trim();
}

/** Part of the code: from the line that begins with `start` to the next blank line. */
export function partOf(text: string, start: string, options?: CompileOptions): string {
  const code = `${codeOf(text, options)}\n\n`;
  const at = code.indexOf(`\n${start}`);
  if (at === -1) throw new Error(`no line begins with ${start} in\n${code}`);
  return code.slice(at + 1, code.indexOf("\n\n", at));
}

/** The resolved model of a file without errors. */
export function modelOf(text: string, options: CompileOptions = {}): Model {
  const [unit] = new Project([new Source(text, "test.x")], options).analyze();
  failOn(unit!.report);
  return unit!.model;
}

/** What the preprocessor makes of a file that includes no other, and finds no mistake in. */
export function preprocessed(text: string): Preprocessed {
  const report = new Report();
  const host = { find: () => [], imported: () => undefined };
  const result = preprocess(new Source(text, "test.x"), {}, host, new Limits(), report);
  failOn(report);
  return result;
}

/** The texts of the tokens that the preprocessor makes of a file, without the end. */
export function wordsOf(text: string): string {
  const words = preprocessed(text).tokens.map((token) => token.text);
  return words.slice(0, -1).join(" ");
}

function failOn({ diagnostics }: Report): void {
  if (diagnostics.length > 0) throw new Error(diagnostics.map((diagnostic) => diagnostic.message).join("\n"));
}

/** The option that reads these files, by path. */
export function compileFiles(files: Readonly<Record<string, string>>): Pick<CompileOptions, "readFile"> {
  return { readFile: (path) => files[path] };
}

/** The constants of a file, with their values. */
export function constantsOf(text: string, options: CompileOptions = {}): Record<string, bigint | string> {
  const constants = modelOf(text, options).definitions.filter((definition) => definition.kind === "const");
  return Object.fromEntries(constants.map(({ name, value }) => [name, value]));
}

export function readGolden(file: string): string {
  return readFileSync(join(ROOT, "test", "rpcgen", "golden", file), "utf8");
}

/** A template of several lines, without the line break at its beginning and the indentation that its lines share. */
export function lines(strings: TemplateStringsArray): string {
  const text = strings.raw.join("").replace(/^\n/, "").replace(/\n *$/, "");
  const indents = text
    .split("\n")
    .filter((line) => line.trim() !== "")
    .map((line) => line.length - line.trimStart().length);
  return text.replace(new RegExp(`^ {${Math.min(...indents)}}`, "gm"), "");
}
