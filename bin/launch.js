/** What the launchers share. They are CommonJS modules, so that `kv_server` runs before the thread pool starts (ADR 60). */

/** The exit code of Node.js for a top-level await that never ends. */
const UNFINISHED = 13;

/** Runs a launcher's code. In a clone, the user is told if the build is missing or old. */
module.exports = async function launch(main) {
  const fail = () => {
    process.exitCode ??= UNFINISHED;
  };
  process.on("beforeExit", fail);
  const { checkBuild, explain } = await import("./require-build.mjs");
  checkBuild();
  await main().catch(explain);
  process.off("beforeExit", fail);
};
