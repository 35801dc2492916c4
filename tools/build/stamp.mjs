/**
 * The stamp records what the last complete build read and wrote. It holds hashes, because copying a clone or switching
 * branches changes the files' times. Paths are relative to the working directory, which is the root of the clone.
 */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";

/** It ends with a copy of `package.json`, which `bin/require-build.mjs` compares. */
const STAMP = "dist/.stamp";
const SOURCES = [
  "src",
  "tools",
  "page/duration.js",
  "package.json",
  "package-lock.json",
  "tsconfig.json",
  "tsconfig.build.json",
];
const OUTPUTS = ["dist", "man"];

/**
 * Lists the files at or below a path, except hidden files such as the stamp and those of editors.
 * @param {string} path
 * @returns {string[]}
 */
function filesAt(path) {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return [];
  if (!stats.isDirectory()) return [path];
  const names = readdirSync(path).filter((name) => !name.startsWith("."));
  return names.sort().flatMap((name) => filesAt(`${path}/${name}`));
}

/**
 * @param {string[]} paths
 * @returns {string}
 */
function hashOf(paths) {
  const hash = createHash("sha256");
  for (const file of paths.flatMap(filesAt)) {
    const contents = readFileSync(file);
    hash.update(`${file}\0${contents.length}\0`).update(contents);
  }
  return hash.digest("hex");
}

/**
 * The inputs include the installed versions of the dependencies, because the build bundles some of them.
 * @returns {string}
 */
function hashOfInputs() {
  const { dependencies } = JSON.parse(readFileSync("package.json", "utf8"));
  const manifests = Object.keys(dependencies).map((name) => `node_modules/${name}/package.json`);
  return hashOf([...SOURCES, ...manifests]);
}

/**
 * @param {string} inputs  their hash
 * @returns {string}
 */
function stampFor(inputs) {
  return `${inputs} ${hashOf(OUTPUTS)}\n${readFileSync("package.json", "utf8")}`;
}

/**
 * Whether a build has finished, and neither its inputs nor its outputs have changed since. Writes nothing.
 * @returns {boolean}
 */
export function isBuildCurrent() {
  return existsSync(STAMP) && readFileSync(STAMP, "utf8") === stampFor(hashOfInputs());
}

/**
 * Runs a build, and writes the stamp if it returns. A source that is edited meanwhile leaves the build out of date.
 * @param {() => void} build
 */
export function withStamp(build) {
  rmSync(STAMP, { force: true });
  const inputs = hashOfInputs();
  build();
  writeFileSync(STAMP, stampFor(inputs));
}
