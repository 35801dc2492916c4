/** Uses what 1.1.0 added. Run `node main.js HOST:PORT` after the programs of the earlier releases. */
import { useCallHook } from "./call-hook.ts";
import { useMethodPrefixes, useServerTargets } from "./compile-options.ts";
import { useLockLimit } from "./lock-limit.ts";
import { usePlainHttp } from "./plain-http.ts";

useMethodPrefixes();
useServerTargets();
await useCallHook(process.argv[2]!);
await useLockLimit(process.argv[2]!);
await usePlainHttp();
console.log("done");
