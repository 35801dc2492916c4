/** The end of every run: a cluster that was filled, restarted and partly emptied must work as a new one does. */
import type { KvClient } from "../../../src/kv/index.ts";
import { eventually, HopelessError } from "../../support/eventually.ts";
import { currentRevision, newName } from "../ageing/requests.ts";
import { isNoSpace } from "./fill.ts";
import type { StopSignal } from "./limited-server.ts";
import { runPool } from "./pool.ts";
import type { Site } from "./site.ts";
import type { Store } from "./store.ts";

const DELETED_SHARE = 1 / 3;
const DELETIONS_IN_FLIGHT = 4;
const VALUE = Buffer.from("Hello World");

export async function restartAll(site: Site, signal: StopSignal): Promise<void> {
  await Promise.all(site.servers.map((server) => server.stop(signal)));
  await site.startStopped();
}

/** Checks the acknowledged writes through each running server. */
export async function verifyWrites(site: Site, { servers, ledger }: Store): Promise<void> {
  const clients = site.newClients();
  const running = servers.filter(({ isRunning }) => isRunning);
  await Promise.all(running.map((server) => ledger.verifyKeys(clients.kv([server]))));
  await ledger.verifyLeases(clients.stub(running[0]!));
  clients.close();
}

/** Deletes a third of the long keys, and compacts the history. Returns a summary. */
export async function deleteSomeKeys(kv: KvClient, { ledger }: Store): Promise<string> {
  const prefixes = [...ledger.batches.keys()];
  const count = Math.ceil(prefixes.length * DELETED_SHARE);
  let deleted = 0;
  await runPool({ count, concurrency: DELETIONS_IN_FLIGHT }, async (at) => {
    const prefix = prefixes[at]!;
    const keys = await kv.deleteRange({ prefix });
    if (keys !== ledger.batches.get(prefix))
      throw new Error(`an acknowledged write was lost: ${prefix} had only ${keys} keys`);
    ledger.batches.set(prefix, 0);
    deleted += keys;
  });
  await kv.compact(await currentRevision(kv));
  return `${deleted} keys`;
}

/** The servers free the memory of deleted keys in the background, so the put may be refused at first. */
export async function putAndGet(kv: KvClient, store: Store): Promise<void> {
  const key = newName("after/");
  await eventually("a put is accepted", async () => {
    try {
      await store.put(kv, key, VALUE);
      return true;
    } catch (cause) {
      throw isNoSpace(cause) ? cause : new HopelessError("a put failed", { cause });
    }
  });
  if (!(await kv.get(key))?.value.equals(VALUE)) throw new Error(`an acknowledged write was lost: ${key}`);
}
