/** Serves a directory or memfs in a process of its own, optionally as another user: `serve.ts DIRECTORY|memfs PORT [UID]`. */
import { promises } from "node:fs";
import { memfs } from "memfs";
import { fromPromises, serveNfs } from "../../src/nfs/index.ts";

const [directory, port, uid] = process.argv.slice(2);
if (uid !== undefined) {
  process.setgroups!([]);
  process.setgid!(Number(uid));
  process.setuid!(Number(uid));
}
const files = await (directory === "memfs"
  ? fromPromises(memfs().fs.promises, "/")
  : fromPromises(promises, directory!, { aclGrants: true }));
console.log(JSON.stringify(await serveNfs(files, { port: Number(port) })));
