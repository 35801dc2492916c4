import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import { ROOT } from "./child-programs.ts";

/** A source file of the repository. */
export interface SourceFile {
  /** From the root. */
  readonly path: string;
  readonly text: string;
}

/** All TypeScript files of a directory, and of those in it. */
export function filesUnder(directory: string): SourceFile[] {
  return filesEndingWith(".ts", directory);
}

/** All files with an extension in a directory, and in those below it. */
export function filesEndingWith(extension: string, directory: string): SourceFile[] {
  return readdirSync(join(ROOT, directory), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(extension))
    .map((name) => normalize(`${directory}/${name}`))
    .sort()
    .map((path) => ({ path, text: readFileSync(join(ROOT, path), "utf8") }));
}

/** What a file imports of the repository, for types too. */
export function importsOf({ path, text }: SourceFile): string[] {
  return [...text.matchAll(/(?:from|import\()\s*"(\.[^"]+)"/g)].map((match) =>
    normalize(join(dirname(path), match[1]!)),
  );
}

/** Without comments. */
export function code(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\//g, "").replace(/\/\/.*$/gm, "");
}
