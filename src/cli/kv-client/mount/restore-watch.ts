import { KvError } from "../../../kv/client/errors.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { backgroundClock } from "../../../kv/platform/process-clock.ts";
import { sleep } from "../../../kv/platform/sleep.ts";
import type { MountFailures } from "./failures.ts";

const WATCH_RESTART_MS = 1_000;

/**
 * Reports a restore of etcd to `failures`, until `signal` aborts. A restored etcd can keep its cluster id, and then
 * reads succeed and only active watches fail.
 * @param key  any key that the user may read
 * @param position  the watch position at which the mount started
 */
export async function watchForRestore(
  kv: KvClient,
  { key, position, signal }: { key: Uint8Array; position: string; signal: AbortSignal },
  failures: MountFailures,
): Promise<void> {
  for (let after: string | undefined = position; !signal.aborted; after = undefined) {
    try {
      for await (const _ of kv.watchBatches({ key, after, signal }));
    } catch (error) {
      if (error instanceof KvError && error.code === "OTHER_CLUSTER")
        return failures.onClusterError(error, 0);
    }
    // After any other failure, such as a compaction or a revoked permission, keep the mount and restart the watch.
    await sleep(backgroundClock, WATCH_RESTART_MS);
  }
}
