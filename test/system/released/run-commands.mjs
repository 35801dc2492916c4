/**
 * Runs a launcher of `bin/` with several command lines, one after the other: starting Node takes ten times as long as most
 * of them. `node run-commands.mjs LAUNCHER '[["get", "key"], …]'`; behind the output of each comes how it ended.
 */
import { pathToFileURL } from "node:url";

const [node, , launcher, commands] = process.argv;
let run = 0;
for (const command of JSON.parse(commands)) {
  process.argv = [node, launcher, ...command];
  process.exitCode = undefined;
  // Another address each time, or the module would not run again.
  await import(`${pathToFileURL(launcher)}?run=${++run}`);
  process.stdout.write(`<exit ${process.exitCode ?? 0}>`);
}
process.exitCode = 0;
