/**
 * Makes a smaller package from the output of `npm run build`. It contains some modules and programs, and whatever they
 * import. Its files use the package's own name where the code in this repository says `sundial-kv`.
 */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, normalize } from "node:path";
import { ROOT } from "./manifest.ts";
import { copyFiles, listedFilesAt } from "./package/listed-files.ts";
import { editFile } from "./package-manual.ts";

const FULL_NAME = "sundial-kv";
/** The folder in `dist` that a program gets by importing the package itself. */
const MAIN_MODULE = "kv";

export interface PartialPackage {
  readonly name: string;
  readonly description: string;
  readonly keywords: readonly string[];
  /** The folders in `dist` that the package exports. */
  readonly modules: readonly string[];
  readonly programs: readonly string[];
  /** Further files and folders of the repository. */
  readonly copied: readonly string[];
  /** Writes the README, and adapts the copied documents in the package's directory. */
  writeDocuments(directory: string): void;
}

/** Matches an import, or the URL of a script in the same folder, which the module starts as a process. */
const IMPORT =
  /(?:\bfrom|\bimport|\bimport\(|\bcreateRequire\(import\.meta\.url\)\(|\bnew URL\((?="\.\/[\w-]+\.js"))\s*"([^"]+)"/g;

interface Manifest {
  readonly version: string;
  readonly license: string;
  readonly repository?: object;
  readonly homepage?: string;
  readonly bugs?: object;
  readonly type: string;
  readonly main: string;
  readonly types: string;
  readonly engines: object;
  readonly dependencies: Readonly<Record<string, string>>;
  readonly peerDependencies: Readonly<Record<string, string>>;
  readonly peerDependenciesMeta: object;
  readonly exports: Readonly<Record<string, unknown>>;
}

/** Files of `dist`, and the packages that they import. */
interface Closure {
  readonly files: ReadonlySet<string>;
  readonly packages: ReadonlySet<string>;
}

/** What these files import, and so on. What is declared beside a file counts, too: types may come from elsewhere. */
function closureOf(entries: readonly string[]): Closure {
  const files = new Set<string>();
  const packages = new Set<string>();
  const open = [...entries];
  for (let file = open.pop(); file !== undefined; file = open.pop()) {
    if (files.has(file)) continue;
    files.add(file);
    const declared = file.replace(/\.js$/, ".d.ts");
    if (declared !== file && existsSync(join(ROOT, declared))) open.push(declared);
    const text = readFileSync(join(ROOT, file), "utf8");
    for (const [, name] of text.matchAll(IMPORT)) {
      // Declarations name the sources.
      if (name!.startsWith(".")) open.push(normalize(join(dirname(file), name!)).replace(/\.ts$/, ".js"));
      else if (!name!.startsWith("node:") && !name!.startsWith(FULL_NAME)) packages.add(packageOf(name!));
    }
  }
  return { files, packages };
}

/** Returns the package that an import names, without the path inside it. */
function packageOf(specifier: string): string {
  return specifier.split("/", specifier.startsWith("@") ? 2 : 1).join("/");
}

function manifestOf(part: PartialPackage, packages: ReadonlySet<string>): object {
  const whole: Manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const { version, license, type, engines, main, types, dependencies, exports } = whole;
  const { repository, homepage, bugs, peerDependencies, peerDependenciesMeta } = whole;
  const needed = [...packages].filter((name) => !Object.hasOwn(peerDependencies, name)).sort();
  const hasMain = part.modules.includes(MAIN_MODULE);
  const submodules = part.modules.filter((name) => name !== MAIN_MODULE);
  const paths = [...(hasMain ? ["."] : []), ...submodules.map((name) => `./${name}`), "./package.json"];
  return {
    name: part.name,
    version,
    description: part.description,
    keywords: part.keywords,
    repository,
    homepage,
    bugs,
    license,
    type,
    engines,
    ...(hasMain && { main, types }),
    bin: Object.fromEntries(part.programs.map((name) => [name, `bin/${name}`])),
    typesVersions: {
      "*": Object.fromEntries(submodules.map((name) => [name, [`./dist/cjs/${name}/index.d.ts`]])),
    },
    exports: Object.fromEntries(paths.map((path) => [path, exports[path]])),
    dependencies: Object.fromEntries(needed.map((name) => [name, dependencies[name]!])),
    ...(needed.length < packages.size && { peerDependencies, peerDependenciesMeta }),
  };
}

/** Makes the package in the directory `destination`, and returns the path of its `.tgz` file. */
export function pack(part: PartialPackage, destination: string): string {
  const entries = [
    ...part.modules.map((name) => `dist/${name}/index.js`),
    ...part.programs.map((name) => `dist/cli/${name}/program.js`),
  ];
  const { files, packages } = closureOf(entries);
  const commonJs = [...files, "dist/package.json"]
    .map((path) => path.replace("dist/", "dist/cjs/"))
    .filter((path) => existsSync(join(ROOT, path)));
  const launchers = part.programs.map((name) => `bin/${name}`);
  if (launchers.length > 0) launchers.push("bin/require-build.mjs", "bin/require-node.mjs");
  const directory = mkdtempSync(join(tmpdir(), `${part.name}-`));
  try {
    const contents = listedFilesAt([...files, ...commonJs, ...launchers, ...part.copied]);
    copyFiles(contents, directory);
    for (const file of contents)
      editFile(join(directory, file), (text) => text.replaceAll(FULL_NAME, part.name));
    part.writeDocuments(directory);
    writeFileSync(
      join(directory, "package.json"),
      `${JSON.stringify(manifestOf(part, packages), null, 2)}\n`,
    );
    const packed = execFileSync("npm", ["pack", "--silent", "--pack-destination", destination], {
      cwd: directory,
      encoding: "utf8",
    });
    return join(destination, packed.trim());
  } finally {
    rmSync(directory, { recursive: true });
  }
}
