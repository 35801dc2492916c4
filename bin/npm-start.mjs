/** `npm start`. It builds a clone first if necessary, because npm may have been told to skip its hooks. */
import "./require-node.mjs";
import { hasBuild, isClone, warnOfOldBuild } from "./require-build.mjs";

if (isClone) {
  const { buildIfNeeded, canRebuild } = await import("../tools/build/build.mjs");
  const { isBuildCurrent } = await import("../tools/build/stamp.mjs");
  if (canRebuild() || !hasBuild()) buildIfNeeded();
  else if (!isBuildCurrent()) warnOfOldBuild();
}
await import("../dist/cli/npm-start.js");
