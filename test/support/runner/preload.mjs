/**
 * Runs first in every test process. It reports the runtime's warnings to the runner, and collects garbage at the end.
 * It is JavaScript, because loading Node's type stripper would slow every process down.
 */
import { collectGarbage } from "./collect-garbage.mjs";

/**
 * Sundial's own warnings are errors, or have the default type and a stack that begins outside Node.js.
 * @param {Error} warning
 */
function isFromRuntime({ name, stack = "" }) {
  if (name !== "Warning") return name.endsWith("Warning");
  const frame = /^ {4}at .*/m.exec(stack);
  return frame === null || /[ (]node:/.test(frame[0]);
}

const listenersWithoutTests = process.listenerCount("warning") + 1;

process.on("warning", (warning) => {
  // A test that listens for warnings checks them itself.
  const isExpected = process.listenerCount("warning") > listenersWithoutTests;
  if (!isExpected && isFromRuntime(warning))
    process.stderr.write(`\nruntime warning: ${warning.name}: ${warning.message}\n`);
});

process.once("beforeExit", collectGarbage);
