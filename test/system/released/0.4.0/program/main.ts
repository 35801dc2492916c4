/** Uses the names that 0.4.0 added. Run `node main.js HOST:PORT` after the programs of the earlier releases. */
import { useClientAdditions, useToolkitAdditions } from "./additions.ts";
import { useEmbeddedCluster, useEmbeddedServer } from "./embedding.ts";

await useClientAdditions(process.argv[2]!);
await useToolkitAdditions();
await useEmbeddedCluster();
await useEmbeddedServer();
console.log("done");
