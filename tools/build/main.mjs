/**
 * `npm run build`. With `-- --if-needed`, it does nothing if the build is current. The files in this folder are plain
 * JavaScript, because they also run when the development dependencies are missing.
 */
import { spawnSync } from "node:child_process";
import { isBuildCurrent, withStamp } from "./stamp.mjs";

const STEPS = "tsc -p tsconfig.build.json && tsx tools/bundle.ts";

const isConditional = process.argv.includes("--if-needed");
if (isConditional && isBuildCurrent()) process.exit(0);

await import("./require-tools.mjs");
if (isConditional) console.log("building dist/, which is missing or out of date");
withStamp(() => {
  const { status } = spawnSync(STEPS, { shell: true, stdio: "inherit" });
  if (status !== 0) process.exit(status ?? 1);
});
