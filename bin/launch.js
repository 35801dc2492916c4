/** What the launchers share. They are CommonJS modules, so that `kv_server` runs before the thread pool starts (ADR 60). */

/** The exit code of Node.js for a top-level await that never ends. */
const UNFINISHED = 13;

/** Runs a launcher's code. If that fails in an unbuilt clone, the user is told to build it. */
module.exports = async function launch(main) {
  const fail = () => {
    process.exitCode ??= UNFINISHED;
  };
  process.on("beforeExit", fail);
  try {
    await main();
  } catch (error) {
    await import("./require-build.mjs");
    throw error;
  }
  process.off("beforeExit", fail);
};
