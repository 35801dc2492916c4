/** Finds the test modules that run the product without importing it. Any change to the product can affect them. */
import { code, type SourceFile } from "../source-files.ts";

/** A directory of programs, as a part of a path. The system's directories begin with `/`, and do not match. */
const PROGRAM_DIRECTORY = /"(?:[^"\s/][^"\s]*\/)?(?:bin|dist|examples|src)"|"(?:bin|dist)\//;
const CONSTANT = /export const (\w+)(?:: string)? = (.*);/g;

export function isPartOfPrograms(path: string): boolean {
  return /^(bin|examples|page|src|tools)\//.test(path);
}

/** Returns the modules that name a program's directory, or use a constant that does, such as `KV_SERVER`. */
export function programStarters(modules: readonly SourceFile[]): Set<string> {
  const constants: string[] = [];
  const withoutDefinitions = modules.map(({ path, text }) => ({
    path,
    text: code(text).replace(CONSTANT, (definition, name: string, value: string) => {
      if (!PROGRAM_DIRECTORY.test(value)) return definition;
      constants.push(name);
      return "";
    }),
  }));
  const use = new RegExp(`${PROGRAM_DIRECTORY.source}|\\b(?:${constants.join("|")})\\b`);
  return new Set(withoutDefinitions.filter(({ text }) => use.test(text)).map(({ path }) => path));
}
