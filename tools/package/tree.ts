/** Lays out the files that the archive and the Debian package share, as they would be under `/usr`. */
import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { join, relative } from "node:path";
import { gzipSync } from "node:zlib";
import { MANIFEST, ROOT } from "../manifest.ts";
import { filesUnder, writeFile } from "./files.ts";
import { licencesOf } from "./licences.ts";
import { packCurrentBuild } from "./packed-file.ts";

/** The directory that contains the npm package, its dependencies and Node.js. */
export const APPLICATION: string = `lib/${MANIFEST.name}`;

const COMPLETIONS: Readonly<Record<string, string>> = {
  bash: "share/bash-completion/completions/kv_client",
  zsh: "share/zsh/vendor-completions/_kv_client",
  fish: "share/fish/vendor_completions.d/kv_client.fish",
};

/**
 * The manual and everything that it links to. All of them appear in `share/doc`, because a browser resolves `..` in a link
 * without following symbolic links.
 */
const DOCUMENTS: readonly string[] = [
  "docs",
  "bench",
  "examples",
  "idl",
  "ops",
  "README.md",
  "CHANGELOG.md",
  "CONTRIBUTING.md",
  "SECURITY.md",
  "LICENSE",
];

export function requireSelfContainedNode(): void {
  const isShared = Object.entries(process.config.variables).some(
    ([name, value]) => name.startsWith("node_shared") && String(value) === "true",
  );
  if (isShared)
    throw new Error(
      `${process.execPath} needs shared libraries that other machines lack; use an official build of Node.js`,
    );
}

function installApplication(directory: string): void {
  mkdirSync(directory, { recursive: true });
  const packed = packCurrentBuild(directory);
  execFileSync("tar", ["-xzf", packed, "--strip-components=1", "-C", directory]);
  rmSync(packed);
  copyFileSync(join(ROOT, "package-lock.json"), join(directory, "package-lock.json"));
  execFileSync("npm", ["ci", "--omit=dev", "--prefer-offline", "--no-audit", "--no-fund"], {
    cwd: directory,
  });
  copyFileSync(process.execPath, join(directory, "node"));
  // The npm package omits V8's compiled code, which is valid for only one version of Node.js.
  for (const path of filesUnder(join(ROOT, "dist")).filter((file) =>
    file.endsWith(`${process.version}-${process.arch}.v8`),
  ))
    writeFile(join(directory, relative(ROOT, path)), readFileSync(path));
}

/**
 * Removes types, source maps, tests, the sources of native libraries, and the native libraries for another C library or
 * another version of Node.js.
 */
function removeUnusedFiles(directory: string): void {
  const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } };
  const otherLibc =
    process.platform === "linux" && header.glibcVersionRuntime === undefined ? "glibc" : "musl";
  const unused = [
    /\.([cm]?ts|map)$/,
    /\/node_modules\/bintrees\/test\//,
    /\.(c|cc|cpp|h|hh|hpp)$/,
    new RegExp(`\\.${otherLibc}\\.node$`),
    new RegExp(`/${otherLibc === "musl" ? "musl" : "linux"}_\\w+/koffi\\.node$`),
    new RegExp(`\\.abi(?!${process.versions.modules}\\.)[^/]*\\.node$`),
  ];
  for (const path of filesUnder(join(directory, "node_modules")))
    if (unused.some((pattern) => pattern.test(path))) rmSync(path);
}

export function buildTree(tree: string): void {
  requireSelfContainedNode();
  const application = join(tree, APPLICATION);
  installApplication(application);
  removeUnusedFiles(application);

  const documentation = join(tree, "share/doc", MANIFEST.name);
  writeFile(join(documentation, "copyright"), licencesOf(application));
  writeFile(join(documentation, "changelog.gz"), gzipSync(readFileSync(join(ROOT, "CHANGELOG.md"))));
  symlinkSync(relative(documentation, join(application, "docs")), join(documentation, "manual"));
  for (const name of DOCUMENTS)
    symlinkSync(relative(documentation, join(application, name)), join(documentation, name));
  for (const page of MANIFEST.man)
    writeFile(join(tree, "share", `${page}.gz`), gzipSync(readFileSync(join(ROOT, page))));
  for (const [shell, path] of Object.entries(COMPLETIONS)) {
    const args = [join(application, "bin/kv_client"), "completion", shell];
    writeFile(join(tree, path), execFileSync(join(application, "node"), args));
  }
  // Copied files have the permissions of the clone, which may be private.
  execFileSync("chmod", ["-R", "u=rwX,go=rX", tree]);
}
