/** Serves a directory by NFS: DIRECTORY PORT blockingFs|fs.promises */
import { promises } from "node:fs";
import { blockingFs, fromPromises, serveNfs } from "../../src/nfs/index.ts";

const [directory, port, kind] = process.argv.slice(2);
await serveNfs(await fromPromises(kind === "blockingFs" ? blockingFs : promises, directory!), {
  port: Number(port),
});
