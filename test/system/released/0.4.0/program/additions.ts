/** Uses the methods and options that 0.4.0 added to the client and the toolkit. */
import assert from "node:assert/strict";
import { promises } from "node:fs";
import { join } from "node:path";
import { KvClient, KvConflictError } from "sundial-kv";
import { type FromPromisesOptions, fromPromises, serveNfs, type UserMappingOptions } from "sundial-kv/nfs";
import type { InheritedSocket, RpcServer } from "sundial-kv/oncrpc";
import { pythonModuleName } from "sundial-kv/rpcgen";
import { narrowInt } from "sundial-kv/xdr";

export async function useClientAdditions(server: string): Promise<void> {
  const kv = new KvClient({ servers: [server], timeoutMs: 60_000, preferNearest: true, onOutage: undefined });
  await assert.rejects(kv.put("0.4/key", "value", { ifExists: true }), KvConflictError);
  const { revision } = await kv.put("0.4/key", "expires", { ttlMs: 600_000 });
  await kv.txn().put("0.4/key", "stays").commit({ timeoutMs: 60_000, signal: undefined });
  const replaced = await kv.entry("0.4/key", { revision });
  assert.ok(replaced?.lease !== undefined && !replaced.isExpiryUnknown);

  await kv.cluster.preferLeaders([1]);
  assert.deepEqual(await kv.cluster.preferredLeaders(), [1]);

  const lock = await kv.lock("0.4/lock", { ttlMs: 600_000 });
  await kv.shutdown();
  const other = new KvClient({ servers: [server], timeoutMs: 60_000 });
  assert.equal(await other.get(lock.place), undefined);
  await other[Symbol.asyncDispose]();
}

/** Compiled but not run, because it needs a socket from systemd. */
export async function listenOn(server: RpcServer, socket: InheritedSocket): Promise<void> {
  await server.listen(socket);
  await server.listenUdp({ fd: socket.fd + 1, ipv6: true });
}

export async function useToolkitAdditions(): Promise<void> {
  assert.equal(pythonModuleName("3-way"), "x3_way");
  assert.equal(narrowInt(0xffff_ffff, 0, 0xffff), 0xffff);

  const directory = await promises.mkdtemp(join(import.meta.dirname, "served-"));
  const unsynced: FromPromisesOptions = { readOnly: false, sync: false };
  const users: UserMappingOptions = { squash: "all", anonymous: { uid: 1_000, gid: 1_000 } };
  const server = await serveNfs(await fromPromises(promises, directory, unsynced), { port: 0, ...users });
  assert.ok(server.port > 0);
  await server.close();
}
