/** `npm run build`. With `-- --if-needed`, it does nothing if the build is current. */
import { build, buildIfNeeded } from "./build.mjs";

if (process.argv.includes("--if-needed")) buildIfNeeded();
else build();
