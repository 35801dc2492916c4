/** The client that the examples in this folder share. It follows replaced servers, and shuts down on a signal. */
import { KvClient } from "sundial-kv";

export const kv: KvClient = new KvClient({ discoverMembers: true });

const stop = new AbortController();
/** Aborted when the shutdown begins. */
export const stopping: AbortSignal = stop.signal;

for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, () => {
    stop.abort();
    void kv.shutdown();
  });
}
