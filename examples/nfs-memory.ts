/** Mounts a file system that is in memory, until Ctrl-C: `node examples/nfs-memory.ts DIRECTORY` */
import { memfs } from "memfs";
import { fromPromises, mountNfs } from "sundial-kv/nfs";

const { fs } = memfs({ "/hello.txt": "Hello World\n" });
const mount = await mountNfs(await fromPromises(fs.promises, "/"), process.argv[2] ?? "mnt");
console.log(mount.failure === undefined ? `mounted on ${mount.directory}` : `as root, run: ${mount.command}`);
