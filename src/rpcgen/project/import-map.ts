import { directoryOf, endsWithPath, lastName } from "../preprocess/file-names.ts";

const NAME = /^[A-Za-z_][A-Za-z0-9_]*$/;

/**
 * A `.x` file, or all those whose names fit a pattern with one `*`, and the module that it is compiled to.
 */
interface FileImport {
  readonly file: string;
  readonly module: string;
}

/** Knows which definitions are imported instead of generated: the option `imports`. */
export class ImportMap {
  private readonly types: ReadonlyMap<string, string>;
  /** The files that are named one by one. */
  readonly files: readonly FileImport[];
  private readonly patterns: readonly FileImport[];

  constructor(imports: Readonly<Record<string, string>>) {
    const entries = Object.entries(imports);
    this.types = new Map(entries.filter(([key]) => NAME.test(key)));
    const files = entries.filter(([key]) => !NAME.test(key)).map(([file, module]) => ({ file, module }));
    this.files = files.filter(({ file }) => !file.includes("*"));
    this.patterns = files.filter(({ file }) => file.includes("*"));
  }

  /** The module of a single type. */
  moduleOfType(name: string): string | undefined {
    return this.types.get(name);
  }

  /** The key under which the options list a file, if they list it explicitly. */
  keyOf(path: string): string | undefined {
    return this.files.find(({ file }) => endsWithPath(path, file))?.file;
  }

  /** The module that a file is compiled to, if it is one of its own. */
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

/** What the `*` of a pattern stands for, which is a part of the last name of the path only. */
function starIn(pattern: string, path: string): string | undefined {
  const directory = directoryOf(pattern);
  if (directory !== "" && !endsWithPath(directoryOf(path), directory)) return undefined;
  const [before = "", after = ""] = lastName(pattern).split("*");
  const name = lastName(path);
  const fits = name.startsWith(before) && name.endsWith(after) && name.length >= before.length + after.length;
  return fits ? name.slice(before.length, name.length - after.length) : undefined;
}
