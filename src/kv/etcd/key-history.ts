import { KV_EVENTS_MAX, type KvEvent, KvEventKind, type KvHistoryArgs, type KvHistoryOk } from "../gen/kv.ts";
import { bytesOf } from "../protocol/model/pairs.ts";
import { EtcdError, unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { isReserved, NO_KEY } from "./keys.ts";
import { requireCarriable } from "./pair.ts";
import { READS_AT_ONCE } from "./policy.ts";
import type { EtcdReader } from "./reader.ts";

/** etcd has no index of a key's deletions. The gateway searches this many revisions for each deletion. */
const SEARCHED_REVISIONS = 10_000;
/** The most revisions that the search for a key's deletion examines in one round trip. */
const ROUND_REVISIONS_MAX = 10 * READS_AT_ONCE;
/** The first revision that can contain a change. An empty etcd starts at revision 1. */
const FIRST_REVISION = 2;

/** The outcome of looking for an earlier change. "unknown" means that the search could not go back far enough. */
type Change = KvEvent | "none" | "unknown";

/** Serves KV_HISTORY. It finds each earlier version by reading the key just before the later version's revision. */
export async function historyOf(
  reader: EtcdReader,
  call: EtcdCall,
  args: KvHistoryArgs,
  limitBytes: number,
): Promise<KvHistoryOk> {
  const { key } = args;
  const limit = Math.min(args.limit || KV_EVENTS_MAX, KV_EVENTS_MAX);
  const hurryMs = call.leftMs * 0.8;
  const events: KvEvent[] = [];
  let bytes = 0;
  await reader.read();
  for (let at = isReserved(key) ? 0 : reader.revision; at >= FIRST_REVISION;) {
    const toBeContinued = { events, next: at, cutOff: false };
    let change: Change;
    try {
      const pair = await reader.at(at).get(key);
      if (events.length > 0 && call.leftMs < hurryMs) return toBeContinued;
      change =
        pair === undefined
          ? await lastDeletion(reader.at(at), call, key)
          : { kind: KvEventKind.KV_EVENT_PUT, pair, previous: null };
    } catch (error) {
      if (!(error instanceof EtcdError) || events.length === 0) throw error;
      if (error.isTransient) return toBeContinued;
      change = "unknown";
    }
    if (typeof change === "string") return { events, next: 0, cutOff: change === "unknown" };
    bytes += bytesOf(change.pair);
    if (events.length === limit || (bytes > limitBytes && events.length > 0)) return toBeContinued;
    requireCarriable(change.pair);
    events.push(change);
    at = change.pair.modRevision - 1;
  }
  return { events, next: 0, cutOff: false };
}

/**
 * Finds the deletion of a key that is absent at the reader's revision, by looking the key up at earlier revisions.
 * The lookups use only etcd's index. A watch would make etcd load every later change of every key.
 */
async function lastDeletion(reader: EtcdReader, call: EtcdCall, key: Uint8Array): Promise<Change> {
  const reserveMs = call.leftMs / 2;
  let oldest = Math.max(FIRST_REVISION, reader.revision - SEARCHED_REVISIONS);
  let size = 4;
  for (let newest = reader.revision - 1; newest >= oldest;) {
    if (call.leftMs < reserveMs) return "unknown";
    const revisions = Array.from({ length: Math.min(size, newest - oldest + 1) }, (_, at) => newest - at);
    const exists = await existenceAt(reader, key, revisions).catch(unless("COMPACTED"));
    if (exists === undefined) {
      oldest = await reader.oldest(revisions.at(-1)!);
    } else if (exists.includes(true)) {
      const modRevision = revisions[exists.indexOf(true)]! + 1;
      const pair = { key, value: NO_KEY, createRevision: 0, modRevision, keyVersion: 0 };
      return { kind: KvEventKind.KV_EVENT_DELETE, pair, previous: null };
    } else {
      newest -= revisions.length;
      size = Math.min(5 * size, ROUND_REVISIONS_MAX);
    }
  }
  return oldest === FIRST_REVISION ? "none" : "unknown";
}

async function existenceAt(
  reader: EtcdReader,
  key: Uint8Array,
  revisions: readonly number[],
): Promise<boolean[]> {
  const lookups = revisions.map((revision) => ({ key, revision, countOnly: true }));
  const batches = Array.from({ length: Math.ceil(lookups.length / READS_AT_ONCE) }, (_, at) =>
    reader.read(lookups.slice(at * READS_AT_ONCE, (at + 1) * READS_AT_ONCE)),
  );
  return (await Promise.all(batches)).flat().map(({ range }) => range!.count !== "0");
}
