/** What the launchers share. They are CommonJS modules, so that `kv_server` runs before the thread pool starts (ADR 60). */

/** The exit code of Node.js for a top-level await that never ends. */
const UNFINISHED = 13;

function load(path) {
  const explain = (error) => import("./require-build.mjs").then(() => Promise.reject(error));
  return import(`../dist/cli/${path}`).catch(explain);
}

/** Runs a launcher's code, and passes it a function that imports a module of the programs. */
module.exports = async function launch(main) {
  const fail = () => {
    process.exitCode ??= UNFINISHED;
  };
  process.on("beforeExit", fail);
  await main(load);
  process.off("beforeExit", fail);
};
