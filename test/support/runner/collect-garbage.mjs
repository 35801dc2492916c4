/**
 * Collects all garbage, so that Node.js reports the file handles that were dropped without being closed.
 * @returns {Promise<void>} resolves after those reports
 */
export async function collectGarbage() {
  process.getBuiltinModule("node:v8").setFlagsFromString("--expose-gc");
  process.getBuiltinModule("node:vm").runInNewContext("gc")();
  await new Promise((resolve) => setImmediate(resolve));
}
