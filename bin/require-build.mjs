/** Exits with one line of advice in an unbuilt clone. It runs before `npm start`, and when a program fails to load. */
import { existsSync } from "node:fs";

const has = (path) => existsSync(new URL(`../${path}`, import.meta.url));

const isClone = has("src");
if (isClone && !(has("dist/.stamp") && has("node_modules"))) {
  console.error('Sundial is not built; run "npm ci --include=dev" in the clone');
  process.exit(1);
}
