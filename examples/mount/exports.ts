/** Says what a host exports by NFS, and to whom: `node examples/mount/exports.ts HOST [RPCBIND-PORT]`. */
import { boundTransport, RpcClient, RpcError } from "sundial-kv/oncrpc";
import { MOUNT_PROGRAM, MOUNT_V3, MountV3Client } from "./mount.ts";

const [host = "localhost", port = "111"] = process.argv.slice(2);

// Nobody knows the port of MOUNT: the rpcbind of the host does.
const target = { host, rpcbindPort: Number(port), prog: MOUNT_PROGRAM, vers: MOUNT_V3 };
const rpc = new RpcClient(boundTransport(target), { timeoutMs: 5000 });
try {
  // XDR has lists as C has them: each entry has the next one.
  for (let entry = await new MountV3Client(rpc).export(); entry !== null; entry = entry.exNext) {
    const groups: string[] = [];
    for (let group = entry.exGroups; group !== null; group = group.grNext) groups.push(group.grName);
    console.log(`${entry.exDir} ${groups.length === 0 ? "(everybody)" : groups.join(",")}`);
  }
} catch (error) {
  if (!(error instanceof RpcError)) throw error;
  console.error(error.message);
  process.exitCode = 1;
} finally {
  await rpc.close();
}
