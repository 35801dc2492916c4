/**
 * Runs a launcher of `bin/` with several command lines, one after the other: starting Node takes ten times as long as most
 * of them. `node run-commands.mjs LAUNCHER '[["get", "key"], …]'`; behind the output of each comes how it ended.
 */
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";

const [node, , launcher, commands] = process.argv;
const url = pathToFileURL(launcher);
const require = createRequire(url);
let run = 0;

function runCommonJs() {
  delete require.cache[require.resolve(launcher)];
  return require(launcher);
}

/** The launchers of releases up to 1.1.0 are ES modules, which run only once for each address. */
function runModule() {
  return import(`${url}?run=${++run}`);
}

const runLauncher = existsSync(new URL("launch.js", url)) ? runCommonJs : runModule;
for (const command of JSON.parse(commands)) {
  process.argv = [node, launcher, ...command];
  process.exitCode = undefined;
  await runLauncher();
  process.stdout.write(`<exit ${process.exitCode ?? 0}>`);
}
process.exitCode = 0;
