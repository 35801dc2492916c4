import {
  KV_EVENTS_MAX,
  KV_WATCH_NO_PUTS,
  type KvEvent,
  KvEventKind,
  type KvHistoryArgs,
  type KvHistoryOk,
  KvStatus,
} from "../gen/kv.ts";
import { bytesOf } from "../model/pairs.ts";
import type { Clock } from "../ports.ts";
import { hasCode, Refused, unless } from "./errors.ts";
import { type EtcdCall, within } from "./etcd-call.ts";
import type { EtcdHistory } from "./history.ts";
import { isReserved } from "./keys.ts";
import { pairsIn, requireCarriable } from "./pair.ts";
import type { EtcdReader } from "./reader.ts";
import { WatchAnswer } from "./watch-answer.ts";

/** etcd has no index of a key's deletions. They are looked for in this many revisions, which takes it a second. */
const SEARCHED_REVISIONS = 10_000;

interface Reading {
  readonly passes: EtcdHistory;
  readonly clock: Clock;
  readonly reader: EtcdReader;
  readonly call: EtcdCall;
}

/** KV_HISTORY: each pair names the revision before which the one that it has replaced can be read. */
export async function historyOf(
  reading: Reading,
  args: KvHistoryArgs,
  limitBytes: number,
): Promise<KvHistoryOk> {
  const { reader, call } = reading;
  const { key } = args;
  const limit = Math.min(args.limit || KV_EVENTS_MAX, KV_EVENTS_MAX);
  const hurryMs = call.leftMs * 0.8;
  const events: KvEvent[] = [];
  let deletions: Deletions = { events: [], isWhole: false };
  let bytes = 0;
  await reader.read();
  for (let at = isReserved(key) ? 0 : reader.revision; at > 1; ) {
    const found = await reader
      .at(at)
      .read([{ key }])
      .catch(events.length > 0 ? unless("COMPACTED") : undefined);
    if (found === undefined) return { events, next: 0, cutOff: true };
    const [pair] = pairsIn(found[0]);
    if (pair === undefined && deletions.events.length === 0 && !deletions.isWhole) {
      if (events.length > 0 && call.leftMs < hurryMs) return { events, next: at, cutOff: false };
      deletions = await deletionsUpTo(reading, key, at);
    }
    const event =
      pair === undefined ? deletions.events.pop() : { kind: KvEventKind.KV_EVENT_PUT, pair, previous: null };
    if (event === undefined) return { events, next: 0, cutOff: !deletions.isWhole };
    bytes += bytesOf(event.pair);
    const isFull = events.length === limit || bytes > limitBytes || call.leftMs < hurryMs;
    if (isFull && events.length > 0) return { events, next: at, cutOff: false };
    requireCarriable(event.pair);
    events.push(event);
    at = event.pair.modRevision - 1;
  }
  return { events, next: 0, cutOff: false };
}

interface Deletions {
  /** Oldest first. */
  readonly events: KvEvent[];
  /** There were none before these. */
  readonly isWhole: boolean;
}

async function deletionsUpTo(
  reading: Reading,
  key: Uint8Array,
  last: number,
  first: number = Math.max(2, last - SEARCHED_REVISIONS),
): Promise<Deletions> {
  const { passes, reader, call } = reading;
  const asked = { spans: [{ start: key, end: key }], flags: KV_WATCH_NO_PUTS };
  const events: KvEvent[] = [];
  try {
    for (let from = first; from <= last; ) {
      const answer = new WatchAnswer({ ...asked, from }, Number.POSITIVE_INFINITY);
      await within(reading.clock, call.leftMs, (signal) =>
        passes.read(answer, { after: last }, false, signal),
      );
      if (call.leftMs <= 0)
        throw new Refused(KvStatus.KV_BUSY, "etcd's history could not be searched in time");
      const result = answer.result();
      if (result.status === KvStatus.KV_OK) events.push(...result.ok.events);
      from = answer.next;
    }
  } catch (error) {
    if (!hasCode(error, "COMPACTED")) throw error;
    return deletionsUpTo(reading, key, last, (await reader.oldest(first - 1)) + 1);
  }
  return { events: events.filter(({ pair }) => pair.modRevision <= last), isWhole: first === 2 };
}
