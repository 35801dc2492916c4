/** Uses what 1.2.0 added. Run `node main.js HOST:PORT` after the programs of the earlier releases. */
import { useMixedLimits } from "./mixed-limits.ts";
import { useUriUser } from "./uri-user.ts";

await useMixedLimits(process.argv[2]!);
await useUriUser();
console.log("done");
