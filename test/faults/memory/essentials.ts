/** What must keep working when memory is short: renewals, deletes, small reads and `status`. */
import type { KvClient, KvLease, KvLock } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import type { Clients } from "./clients.ts";
import type { LimitedServer } from "./limited-server.ts";
import type { Site } from "./site.ts";
import { SMALL_KEY, type Store } from "./store.ts";

/** These times allow for an election, and for two cores that run all servers and thousands of clients. */
const PATIENCE_MS = 15_000;
const TTL_MS = 20_000;

/** A long-running application that prefers one server. */
interface Holder {
  readonly server: LimitedServer;
  readonly store: Store;
  readonly lock: KvLock;
  readonly lease: KvLease;
  /** This client cannot fail over, so its renewals show that this very server handles them. */
  readonly pinned: KvClient;
}

export class Essentials {
  private readonly site: Site;
  private readonly clients: Clients;
  private readonly holders: Holder[] = [];

  constructor(site: Site) {
    this.site = site;
    this.clients = site.newClients();
  }

  /** Takes a lock and a lease through each server of the store. They are renewed until `release`. */
  async hold(store: Store): Promise<void> {
    for (const server of store.servers) {
      const kv = this.clients.kv([server, ...store.servers.filter((other) => other !== server)], PATIENCE_MS);
      const lock = await kv.lock(`locks/${server.name}`, { ttlMs: TTL_MS });
      const lease = await kv.leases.grant(TTL_MS);
      const pinned = this.clients.kv([server], PATIENCE_MS);
      await pinned.leases.renew(lease.id);
      this.holders.push({ server, store, lock, lease, pinned });
    }
  }

  /** Checks every running server, and returns how long the slowest took, in milliseconds. */
  async check(): Promise<number> {
    const startMs = performance.now();
    const newcomers = this.site.newClients();
    const running = this.holders.filter(({ server }) => server.isRunning);
    await Promise.all(running.map((holder) => checkServer(holder, newcomers))).finally(() =>
      newcomers.close(),
    );
    for (const { server, lock, lease } of this.holders) {
      if (!lock.isHeld)
        throw new Error(`the lock of ${server.name}'s client was lost`, { cause: lock.signal.reason });
      if (lease.signal.aborted)
        throw new Error(`the lease of ${server.name}'s client was lost`, { cause: lease.signal.reason });
    }
    return performance.now() - startMs;
  }

  async release(): Promise<void> {
    await Promise.all(this.holders.splice(0).flatMap(({ lock, lease }) => [lock.release(), lease.end()]));
    this.clients.close();
  }
}

async function checkServer({ server, store, lease, pinned }: Holder, newcomers: Clients): Promise<void> {
  const checks: Record<string, () => Promise<unknown>> = {
    "a renewal": async () => {
      if ((await pinned.leases.renew(lease.id)) === undefined) throw new Error("the lease has expired");
    },
    "a small read": async () => {
      if ((await newcomers.kv([server], PATIENCE_MS).get(SMALL_KEY)) === undefined)
        throw new Error("the key is missing");
    },
    "a delete": () => store.deleteSpareKey(newcomers.kv([server], PATIENCE_MS)),
    status: () => eventually("a response", () => server.status(), PATIENCE_MS),
  };
  await Promise.all(
    Object.entries(checks).map(([name, check]) =>
      check().catch((cause) => Promise.reject(new Error(`${name} failed on ${server.name}`, { cause }))),
    ),
  );
}
