/** The end of every run: a cluster whose load has been removed must work as a new one does, without an operator. */
import type { KvClient } from "../../../src/kv/index.ts";
import { eventually, HopelessError } from "../../support/eventually.ts";
import { newName } from "../ageing/requests.ts";
import { isNoSpace } from "./fill.ts";
import type { StopSignal } from "./limited-server.ts";
import { runPool } from "./pool.ts";
import type { Site } from "./site.ts";
import type { Store } from "./store.ts";

const DELETED_SHARE = 1 / 3;
const DELETIONS_IN_FLIGHT = 4;
/** The time in which the manual promises puts again. */
export const RECOVERY_MS = 90_000;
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

/** Deletes a third of the long keys. Returns a summary. */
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
  return `${deleted} keys`;
}

/** Repeats a write while it is refused for lack of room. The servers free memory in the background. */
export async function untilAccepted(
  write: () => Promise<unknown>,
  timeoutMs: number = RECOVERY_MS,
): Promise<void> {
  const attempt = (): Promise<true> =>
    write().then(
      () => true,
      (cause: unknown) =>
        Promise.reject(isShortage(cause) ? cause : new HopelessError("a write failed", { cause })),
    );
  await eventually("a write is accepted", attempt, timeoutMs);
}

function isShortage(error: unknown): boolean {
  return isNoSpace(error) || /too many leases|sessions/.test(String(error));
}

/** Requires that each running server takes a new connection, a put and a lock. The load must have been removed. */
export async function requireService(site: Site, timeoutMs?: number): Promise<string> {
  const beganMs = performance.now();
  const clients = site.newClients();
  for (const server of site.servers.filter(({ isRunning }) => isRunning)) {
    const kv = clients.kv([server]);
    await untilAccepted(() => kv.put(newName("after/"), VALUE), timeoutMs);
    await (await kv.lock(newName("after-lock/"))).release();
  }
  clients.close();
  return `puts, locks and new connections work after ${((performance.now() - beganMs) / 1_000).toFixed(1)} s`;
}

export async function putAndGet(kv: KvClient, store: Store): Promise<void> {
  const key = newName("after/");
  await untilAccepted(() => store.put(kv, key, VALUE));
  if (!(await kv.get(key))?.value.equals(VALUE)) throw new Error(`an acknowledged write was lost: ${key}`);
}
