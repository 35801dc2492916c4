/**
 * Runs a launcher of `bin/` with several command lines, one after the other: starting Node takes ten times as long as most
 * of them. `node run-commands.mjs LAUNCHER '[["get", "key"], …]'`; behind the output of each comes how it ended.
 */
import { createRequire } from "node:module";
import { setTimeout } from "node:timers/promises";
import { pathToFileURL } from "node:url";

const [node, , launcher, commands] = process.argv;
const require = createRequire(import.meta.url);
// Each run adds the listeners that a real program adds once.
for (const emitter of [process, process.stdout, process.stderr]) emitter.setMaxListeners(0);
let run = 0;
for (const command of JSON.parse(commands)) {
  process.argv = [node, launcher, ...command];
  process.exitCode = undefined;
  // To run again, a module needs another address. A CommonJS module must also leave its cache.
  delete require.cache[require.resolve(launcher)];
  await import(`${pathToFileURL(launcher)}?run=${++run}`);
  while (process.exitCode === undefined) await setTimeout(1);
  process.stdout.write(`<exit ${process.exitCode}>`);
}
process.exitCode = 0;
