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

/** Exits with one line of advice in an unbuilt clone. Call it when a program fails to load. */
export function requireBuild() {
  if (!isClone || hasBuild()) return;
  console.error(`Sundial is not built; ${advice()}`);
  process.exit(1);
}

export function warnOfOldBuild() {
  console.error(`warning: the build of Sundial is out of date; ${advice()}`);
}

/** Warns if `package.json` has changed since the build, as it does with every release. */
export function checkManifest() {
  if (!isClone || !hasBuild()) return;
  const read = (path) => readFileSync(urlOf(path), "utf8");
  if (!read("dist/.stamp").endsWith(read("package.json"))) warnOfOldBuild();
}
