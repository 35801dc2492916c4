import type { KvClient } from "../../../../src/kv/index.ts";
import { eventually } from "../../../support/eventually.ts";
import type { TcpProxy } from "../../../support/tcp-proxy.ts";
import type { Driver, DriverOptions } from "../driver.ts";
import type { SecureServer } from "./secure-server.ts";

export interface Stage {
  /** Starts a driver. By default its one server is `proxy`. */
  readonly drive: (options?: DriverOptions, servers?: readonly string[]) => Driver;
  /** It leads to a server that the scenarios share. */
  readonly proxy: TcpProxy;
  readonly port: number;
  /** Calls that server directly. */
  readonly kv: KvClient;
  /** Returns a second shared server, which is started on first use. */
  readonly secureServer: () => Promise<SecureServer>;
}

/**
 * Each title starts with the numbers of the rules in test/system/clients/specification.md that the scenario checks.
 */
export type Scenarios = Readonly<Record<string, (stage: Stage) => Promise<void>>>;

/** With these options, a driver that waits for a timeout is killed as stuck. */
export const NO_TIMEOUTS: DriverOptions = { timeoutMs: 240_000, tryTimeoutMs: 240_000 };

export const LONG = 600_000;

export const gone = (kv: KvClient, key: string): Promise<true> =>
  eventually(`${key} is gone`, async () => (await kv.get(key)) === undefined || undefined);

/** The next batch of a watch, without positions. */
export const next = async (driver: Driver): Promise<string> =>
  (await driver.ask("next")).replace(/@\S+/g, "");

export const positionsIn = (batch: string): string[] =>
  batch.split(" ").map((word) => word.replace(/.*@/, ""));

export const addressesOf = (...ports: readonly number[]): string[] =>
  ports.map((port) => `127.0.0.1:${port}`);

/** Counts the requests that contained `key`. */
export function timesSent({ passed }: TcpProxy, key: string): number {
  const sent = Buffer.concat(passed.filter(({ from }) => from === "client").map(({ bytes }) => bytes));
  return sent.toString("latin1").split(key).length - 1;
}

export function repeatUntil(driver: Driver, command: string, answer: RegExp): Promise<true> {
  return eventually(
    `${command} returns ${answer}`,
    async () => answer.test(await driver.ask(command)) || undefined,
  );
}

/** Waits until the queue of a lock has this many entries, including the holder's. */
export function queueLength(kv: KvClient, name: string, length: number): Promise<true> {
  return eventually(
    `the queue of ${name} has ${length} entries`,
    async () => (await kv.count({ prefix: `${name}/`, withLocks: true })) === length || undefined,
  );
}

/** Waits until a lease with this TTL exists, and returns its id. */
export function leaseWithTtl(kv: KvClient, ttlMs: number): Promise<string> {
  return eventually("the lease exists", async () => {
    for await (const lease of kv.leases.list()) if (lease.ttlMs === ttlMs) return lease.id;
    return undefined;
  });
}

/** Waits until the server has expired a new lease with this TTL. */
export async function outliveLease(kv: KvClient, ttlMs: number): Promise<void> {
  await kv.put("clock", "", { ttlMs });
  await gone(kv, "clock");
}
