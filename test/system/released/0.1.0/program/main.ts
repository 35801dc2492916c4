/** A program as users of 0.1.0 write it: `node main.js HOST:PORT`, where a server without others and without data runs. */
import assert from "node:assert/strict";
import { parseAddress, RpcClient, tcpTransport } from "sundial-kv/oncrpc";
import { useBinding, useTls } from "./binding.ts";
import { useCompiler } from "./compiler.ts";
import { KvStatus, KvV1Client } from "./kv.ts";
import { useRpc } from "./rpc.ts";
import { useStore } from "./store.ts";
import { useXdr } from "./xdr.ts";

/** With the stub that `rpcgen-ts` made of kv.x. */
async function useStub(server: string): Promise<void> {
  const rpc = new RpcClient(tcpTransport(parseAddress(server)));
  const { result } = await new KvV1Client(rpc).get({
    key: Buffer.from("pair/1"),
    revision: 0n,
    consistency: 0,
  });
  assert.ok(result.status === KvStatus.KV_OK);
  assert.equal(Buffer.from(result.pair.value).toString(), "1");
  rpc.close();
}

const server = process.argv[2]!;
useXdr();
useCompiler();
await useRpc();
await useBinding();
await useTls(parseAddress(server));
await useStore(server);
await useStub(server);
console.log("done");
