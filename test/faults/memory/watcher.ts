import { KV_WAIT_MAX_MS, KvStatus, type KvV1Client } from "../../../src/kv/gen/kv.ts";

const POLLS_MAX = 10;

/** The timeout that a watcher's client needs. */
export const WATCHER_TIMEOUT_MS: number = KV_WAIT_MAX_MS + 30_000;

export type WatchOutcome =
  { readonly kind: "delivered" } | { readonly kind: "refused" | "failed"; readonly text: string };

export interface WatchedKey {
  readonly key: string;
  /** The first revision of interest. */
  readonly from: number;
  readonly flags: number;
}

/** Waits for the next change of a key. Unlike `KvClient.watch`, it reports a refusal instead of retrying. Never rejects. */
export async function awaitChange(stub: KvV1Client, { key, from, flags }: WatchedKey): Promise<WatchOutcome> {
  const spans = [{ start: Buffer.from(key), end: Buffer.from(key) }];
  try {
    for (let poll = 0; poll < POLLS_MAX; poll++) {
      const { result } = await stub.watch({
        cluster: 0,
        from,
        spans,
        flags,
        waitMs: KV_WAIT_MAX_MS,
        gatherMs: 0,
      });
      if (result.status !== KvStatus.KV_OK) return { kind: "refused", text: result.message };
      if (result.ok.events.length > 0) return { kind: "delivered" };
    }
    return { kind: "failed", text: `no change in ${POLLS_MAX} responses` };
  } catch (error) {
    return { kind: "failed", text: (error as Error).message };
  }
}
