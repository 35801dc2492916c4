/**
 * `npm run pack:toolkit`: makes a package of the toolkit alone, `sundial-rpc-VERSION.tgz`, of what `npm run build` has made.
 *
 * It has the modules and programs below and whatever they import, so the store and its database are not in it. Its modules call it by
 * its own name, where the code in this repository says `sundial-kv`.
 */
import { execFileSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, normalize } from "node:path";
import { fileURLToPath } from "node:url";
import { ROOT } from "./manifest.ts";

const OLD_NAME = "sundial-kv";
const NAME = "sundial-rpc";
const MODULES: readonly string[] = ["xdr", "oncrpc", "gssapi", "rpcgen", "json", "rpcbind", "nfs"];
const PROGRAMS: readonly string[] = ["rpcgen-ts", "rpcbind-ts", "rpcinfo-ts", "rpcjson-ts"];
const COPIED: readonly string[] = [
  "LICENSE",
  "docs/nfs.md",
  "docs/porting.md",
  "docs/toolkit.md",
  "docs/wire.md",
  "examples/README.md",
  "examples/calculator",
  "examples/list-programs.ts",
  "examples/mount",
  "examples/porting",
  "examples/tracing.ts",
  "examples/nfs-memory.ts",
  "idl/mount.x",
  "idl/nfs.x",
  "idl/rpc.x",
  "idl/rpcbind.x",
];

const IMPORT = /(?:\bfrom|\bimport|\bimport\(|\bcreateRequire\(import\.meta\.url\)\()\s*"([^"]+)"/g;

interface Manifest {
  readonly version: string;
  readonly license: string;
  readonly type: string;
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
      else if (!name!.startsWith("node:") && !name!.startsWith(OLD_NAME)) packages.add(name!);
    }
  }
  return { files, packages };
}

function manifestOf(whole: Manifest, packages: ReadonlySet<string>): object {
  const { version, license, type, engines, dependencies, exports } = whole;
  const { peerDependencies, peerDependenciesMeta } = whole;
  // What only some need is left to them.
  const needed = [...packages].filter((name) => !Object.hasOwn(peerDependencies, name)).sort();
  return {
    name: NAME,
    version,
    description:
      "ONC RPC for TypeScript: a compiler for .x files, clients and servers, rpcbind, and the XDR codec",
    keywords: ["sunrpc", "oncrpc", "xdr", "rpcgen", "rpcbind", "nfs", "rfc5531", "rfc4506"],
    license,
    type,
    engines,
    bin: Object.fromEntries(PROGRAMS.map((name) => [name, `bin/${name}`])),
    typesVersions: {
      "*": Object.fromEntries(MODULES.map((name) => [name, [`./dist/cjs/${name}/index.d.ts`]])),
    },
    exports: Object.fromEntries(
      [...MODULES, "package.json"].map((name) => [`./${name}`, exports[`./${name}`]]),
    ),
    dependencies: Object.fromEntries(needed.map((name) => [name, dependencies[name]!])),
    peerDependencies,
    peerDependenciesMeta,
  };
}

/** Copies a text file, or a folder of them, with the new name of the package in it. */
function copyRenamed(path: string, directory: string): void {
  const to = join(directory, path);
  mkdirSync(dirname(to), { recursive: true });
  cpSync(join(ROOT, path), to, { recursive: true });
  const files = statSync(to).isDirectory()
    ? readdirSync(to, { recursive: true, encoding: "utf8" }).map((name) => join(to, name))
    : [to];
  for (const file of files.filter((name) => statSync(name).isFile()))
    writeFileSync(file, readFileSync(file, "utf8").replaceAll(OLD_NAME, NAME));
}

/** Changes what a copied text says. */
function edit(path: string, change: (text: string) => string): void {
  writeFileSync(path, change(readFileSync(path, "utf8")));
}

/**
 * Makes the package.
 * @returns the path of its `.tgz` file, which is put into `destination`
 */
export function packToolkit(destination: string): string {
  const whole: Manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const entries = [
    ...MODULES.map((name) => `dist/${name}/index.js`),
    ...PROGRAMS.map((name) => `dist/cli/${name}/program.js`),
  ];
  const { files, packages } = closureOf(entries);
  const commonJs = [...files, "dist/package.json"]
    .map((path) => path.replace("dist/", "dist/cjs/"))
    .filter((path) => existsSync(join(ROOT, path)));
  const directory = mkdtempSync(join(tmpdir(), "sundial-toolkit-"));
  try {
    for (const path of [...files, ...commonJs, ...PROGRAMS.map((name) => `bin/${name}`), ...COPIED])
      copyRenamed(path, directory);
    edit(join(directory, "examples/README.md"), (text) =>
      text.replace(/## With the store\n[\s\S]*?(?=## )/, ""),
    );
    edit(join(directory, "docs/nfs.md"), (text) => text.replace(/## Mounting the store\n[\s\S]*/, ""));
    edit(join(directory, "docs/porting.md"), (text) => text.replaceAll("](toolkit.md", "](../README.md"));
    const manual = readFileSync(join(directory, "docs/toolkit.md"), "utf8");
    const readme = manual
      .replace(/## The toolkit without the store\n[\s\S]*?(?=## )/, "")
      .replace("npm ci && npm pack`", "npm ci && npm run pack:toolkit`")
      .replace(/\]\((wire|nfs|porting)\.md\)/g, "](docs/$1.md)")
      .replaceAll("](../", "](");
    writeFileSync(join(directory, "README.md"), readme);
    rmSync(join(directory, "docs/toolkit.md"));
    writeFileSync(
      join(directory, "package.json"),
      `${JSON.stringify(manifestOf(whole, packages), null, 2)}\n`,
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

if (process.argv[1] === fileURLToPath(import.meta.url)) console.log(packToolkit(process.cwd()));
