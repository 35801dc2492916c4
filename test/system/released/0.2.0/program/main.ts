/** What users of 0.2.0 add to the program for 0.1.0: `node main.js HOST:PORT`, where that one has just run. */
import { KvClient } from "sundial-kv";
import { useGss } from "./gss.ts";
import { useNewStore } from "./new-store.ts";
import { useNewToolkit } from "./new-toolkit.ts";

const kv = new KvClient({ servers: [process.argv[2]!] });
await useNewToolkit();
await useGss();
await useNewStore(kv);
kv.close();
console.log("done");
