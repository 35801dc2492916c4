/** The launchers' quick look at a clone's build. `tools/build/stamp.mjs` has the full check, which reads every source. */
import { existsSync, readFileSync } from "node:fs";

const urlOf = (path) => new URL(`../${path}`, import.meta.url);
const has = (path) => existsSync(urlOf(path));

export const isClone = has("src");

export function hasBuild() {
  return has("dist/.stamp") && has("node_modules");
}

function advice() {
  return `run "${has("node_modules/typescript") ? "npm run build" : "npm ci --include=dev"}" in the clone`;
}

export function warnOfOldBuild() {
  console.error(`warning: the build of Sundial is out of date; ${advice()}`);
}

/** Warns if `package.json` has changed since the build, as it does with every release. */
export function checkBuild() {
  const read = (path) => readFileSync(urlOf(path), "utf8");
  if (isClone && hasBuild() && !read("dist/.stamp").endsWith(read("package.json"))) warnOfOldBuild();
}

/** Handles the error of a program that has failed to load. In an unbuilt clone, it exits with one line of advice. */
export function explain(error) {
  if (!isClone || hasBuild()) throw error;
  console.error(`Sundial is not built; ${advice()}`);
  process.exit(1);
}
