import { directoryOf, endsWithPath, lastName } from "../preprocess/file-names.ts";

const NAME = /^[A-Za-z_][A-Za-z0-9_]*$/;

/**
 * A `.x` file, or all those whose names fit a pattern with one `*`, and the module that it is compiled to.
 */
interface FileImport {
  readonly file: string;
  readonly module: string;
}

/** Interprets the `imports` option, which lists the definitions to import instead of generating them. */
export class ImportMap {
  private readonly types: ReadonlyMap<string, string>;
  /** The entries that name a file exactly, without a pattern. */
  readonly files: readonly FileImport[];
  private readonly patterns: readonly FileImport[];

  constructor(imports: Readonly<Record<string, string>>) {
    const entries = Object.entries(imports);
    this.types = new Map(entries.filter(([key]) => NAME.test(key)));
    const files = entries.filter(([key]) => !NAME.test(key)).map(([file, module]) => ({ file, module }));
    this.files = files.filter(({ file }) => !file.includes("*"));
    this.patterns = files.filter(({ file }) => file.includes("*"));
  }

  /** Returns the module path for a type that the `imports` option lists by name. */
  moduleOfType(name: string): string | undefined {
    return this.types.get(name);
  }

  /** The key under which the options list a file, if they list it explicitly. */
  keyOf(path: string): string | undefined {
    return this.files.find(({ file }) => endsWithPath(path, file))?.file;
  }

  /** Returns the module path for a `.x` file, or undefined if no entry matches the file. */
  moduleOf(path: string): string | undefined {
    const named = this.files.find(({ file }) => endsWithPath(path, file));
    if (named !== undefined) return named.module;
    for (const { file, module } of this.patterns) {
      const star = starIn(file, path);
      if (star !== undefined) return module.replaceAll("*", star);
    }
    return undefined;
  }
}

/** Returns the part of the file's base name that the pattern's `*` matches, or undefined if there is no match. */
function starIn(pattern: string, path: string): string | undefined {
  const directory = directoryOf(pattern);
  if (directory !== "" && !endsWithPath(directoryOf(path), directory)) return undefined;
  const [before = "", after = ""] = lastName(pattern).split("*");
  const name = lastName(path);
  const fits = name.startsWith(before) && name.endsWith(after) && name.length >= before.length + after.length;
  return fits ? name.slice(before.length, name.length - after.length) : undefined;
}
