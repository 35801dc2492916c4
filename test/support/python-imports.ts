/** Reads the imports of Python files without Python. It relies on the formatter, which starts each import on its own line. */
import { dirname, join } from "node:path";
import type { SourceFile } from "./source-files.ts";

const DOCSTRING_OR_COMMENT = /"""[\s\S]*?"""|#.*/g;
const FROM_IMPORT = /^ *from (\.*)([\w.]*) import (\([^)]*\)|.*)/gm;
const PLAIN_IMPORT = /^ *import (.*)/gm;

/**
 * Maps each file to those of `files` that it imports, including imports in functions and under `TYPE_CHECKING`.
 * @param root  the directory in which absolute imports start
 */
export function pythonImportGraph(root: string, files: readonly SourceFile[]): Map<string, string[]> {
  const known = new Set(files.map(({ path }) => path));
  const fileOf = (module: string): string | undefined =>
    [`${module}.py`, `${module}/__init__.py`].find((path) => known.has(path));

  const importsOf = ({ path, text }: SourceFile): string[] => {
    const code = text.replace(DOCSTRING_OR_COMMENT, "");
    const plain = [...code.matchAll(PLAIN_IMPORT)].flatMap(([, names]) =>
      namesIn(names!).map((name) => fileOf(join(root, ...name.split(".")))),
    );
    const from = [...code.matchAll(FROM_IMPORT)].flatMap(([, dots, dotted, names]) => {
      const start = dots === "" ? root : join(dirname(path), "../".repeat(dots!.length - 1), ".");
      const module = join(start, ...dotted!.split("."));
      // In `from a import b`, b is either a module of the package a, or a name that a defines.
      return namesIn(names!).map((name) => fileOf(join(module, name)) ?? fileOf(module));
    });
    return [...new Set([...plain, ...from])].filter((target) => target !== undefined);
  };
  return new Map(files.map((file) => [file.path, importsOf(file)]));
}

/** Returns `a` and `c` for `(a as b, c,)`. */
function namesIn(list: string): string[] {
  return list.replace(/ as \w+/g, "").match(/[\w.*]+/g) ?? [];
}
