/** Lists the programs of a host, as `rpcinfo` does: `node examples/list-programs.ts [HOST [PORT]]`. */
import { connectRpcbind, RpcError } from "sundial-kv/oncrpc";

const [host = "localhost", port = "111"] = process.argv.slice(2);

try {
  const rpcbind = await connectRpcbind({ host, port: Number(port) });
  for (const { prog, vers, netid, address, owner } of await rpcbind.dump())
    console.log(`${prog} version ${vers} on ${netid} at ${address}, of ${owner}`);
  rpcbind.close();
} catch (error) {
  if (!(error instanceof RpcError)) throw error;
  console.error(error.message);
  process.exitCode = 1;
}
