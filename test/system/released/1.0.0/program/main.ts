/** Uses what 1.0.0 added. Run `node main.js HOST:PORT` after the programs of the earlier releases. */
import { useSharedRegistration, useWaitForCluster } from "./deployments.ts";
import { useServeRpc } from "./serve-rpc.ts";

await useServeRpc();
await useSharedRegistration(process.argv[2]!);
await useWaitForCluster(process.argv[2]!);
console.log("done");
