/** Serves a directory, in a process that can be killed: `serve.ts DIRECTORY PORT`. */
import { promises } from "node:fs";
import { fromPromises, serveNfs } from "../../src/nfs/index.ts";

const [directory, port] = process.argv.slice(2);
await serveNfs(await fromPromises(promises, directory!), { port: Number(port) });
console.log("serving");
