/** Uses the names that 0.5.0 added. Run `node main.js HOST:PORT` after the programs of the earlier releases. */
import { KvClient } from "sundial-kv";
import { useLog, useNamespaces, useRecipes } from "./recipes.ts";
import { useDirectoryServer, useEmbeddedTls, useServerOptions } from "./serving.ts";

const kv = new KvClient({ servers: [process.argv[2]!], timeoutMs: 60_000 });
await useNamespaces(kv);
await useRecipes(kv);
await useLog(kv);
await kv.shutdown();
await useServerOptions();
await useDirectoryServer();
await useEmbeddedTls();
console.log("done");
