import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

/** The fields of `package.json` that the build reads. */
interface Manifest {
  readonly name: string;
  readonly version: string;
  /** The repository's web page. It is absent until a release is made with `--repository`. */
  readonly homepage?: string;
  readonly files: readonly string[];
  readonly engines: { readonly node: string };
  readonly bin: Readonly<Record<string, string>>;
  readonly man: readonly string[];
  readonly exports: Readonly<Record<string, string | { readonly default: string }>>;
}

/** A library that the package exports. */
export interface Library {
  /** The name that applications import, such as `sundial-kv/xdr`. */
  readonly specifier: string;
  /** The path of its ES module, relative to the root of the package. */
  readonly file: string;
}

export const ROOT: string = join(dirname(fileURLToPath(import.meta.url)), "..");

export const MANIFEST: Manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));

export const LIBRARIES: readonly Library[] = Object.entries(MANIFEST.exports).flatMap(([path, target]) =>
  typeof target === "string" ? [] : [{ specifier: MANIFEST.name + path.slice(1), file: target.default }],
);
