import {
  KV_EVENTS_MAX,
  type KvEvent,
  type KvHistoryArgs,
  type KvHistoryRes,
  KvStatus,
} from "../../gen/kv.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { bytesOf, type LocatedKey } from "../../protocol/model/pairs.ts";
import { StoreDamagedError } from "../store/format/errors.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import { answerHeader } from "./answer-header.ts";
import type { HandlerContext } from "./context.ts";
import { revisionFor, unreadable } from "./pairs.ts";
import { eventOf } from "./watch-events.ts";

/** Returns the handler that lists the past changes of one key, newest first. */
export function historyAnswers(parts: HandlerContext): Pick<KvHandlers, "history"> {
  return {
    history: (args, context) =>
      parts.late.answer(context, () => ({ header: answerHeader(parts), result: historyOf(parts, args) })),
  };
}

/** Lists the records of a key's last changes up to `newest`, newest first. */
function* recordsOf(store: MvccStore, located: LocatedKey, newest: number, count: number): Generator<number> {
  let record = store.lastChangeAt(located, newest);
  for (let listed = 0; listed < count && record > 0; listed++) {
    yield record;
    record = store.lastChangeAt(located, record - 1);
  }
}

function historyOf({ machine, limits }: HandlerContext, args: KvHistoryArgs): KvHistoryRes["result"] {
  const obstacle = unreadable(machine, args.revision, KvStatus.KV_COMPACTED);
  if (obstacle !== undefined) return obstacle;
  const { store } = machine;
  const { oldestRevision } = store;
  const located = store.locate(args.key);
  const limit = Math.min(args.limit || KV_EVENTS_MAX, KV_EVENTS_MAX);
  const events: KvEvent[] = [];
  let bytes = 0;
  const newest = revisionFor(machine, args.revision);
  store.changes.expect(() => recordsOf(store, located, newest, limit + 1));
  for (let at = newest; at >= oldestRevision;) {
    const record = store.lastChangeAt(located, at);
    // Stop at compacted history, which servers remove at different times. Only the value that is visible at the oldest
    // revision is on all of them.
    if (record <= oldestRevision && store.recordAt(located, at) === 0) break;
    const change = store.changes.at(record);
    if (change === undefined)
      throw new StoreDamagedError(store.changes.path, record, "the record is missing");
    const event = eventOf(change, null, 0);
    bytes += bytesOf(event.pair);
    if (events.length === limit || (events.length > 0 && bytes > limits.rangeBytes)) {
      const next = Math.max(event.pair.modRevision, oldestRevision);
      return { status: KvStatus.KV_OK, ok: { events, next, cutOff: false } };
    }
    events.push(event);
    at = record - 1;
  }
  return { status: KvStatus.KV_OK, ok: { events, next: 0, cutOff: oldestRevision > 0 } };
}
