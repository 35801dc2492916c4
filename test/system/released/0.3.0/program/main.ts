/** Uses the names that 0.3.0 added. Run `node main.js HOST:PORT` after the programs of the earlier releases. */
import { useEntries } from "./entries.ts";
import { useNfs } from "./nfs.ts";
import { useInterceptors, useJson, useRpcbind } from "./schema-and-hooks.ts";

await useEntries(process.argv[2]!);
await useNfs();
useJson();
await useInterceptors();
await useRpcbind();
console.log("done");
