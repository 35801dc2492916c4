import {
  KV_LOG_COMPLETE,
  KV_LOG_LOCKS,
  KV_LOG_VALUES,
  KV_WATCH_NO_LOCKS,
  KV_WATCH_NO_VALUES,
  KV_WATCH_PREVIOUS,
  type KvEvent,
  type KvLogArgs,
  type KvLogEntry,
  type KvLogOk,
  KvStatus,
  type KvWatchOk,
} from "../gen/kv.ts";
import type { KvLimits } from "../protocol/arguments.ts";
import { logEntryBytes, logLimitOf, needsStamps, UNKNOWN_STAMP } from "../protocol/model/stamps.ts";
import { refusal } from "../protocol/refusal.ts";
import { type EtcdAnswers, okWith } from "./answer.ts";
import type { ClusterParts } from "./cluster-answers.ts";
import { hasCode, Refused } from "./errors.ts";
import { EtcdReader } from "./reader.ts";

const NO_STAMPS =
  "this server is a gateway to etcd, which stores neither the time nor the author of a change; use a revision instead";
const NO_INDEX =
  "this server is a gateway to etcd, which does not support KV_LOG_COMPLETE; use a watch instead";
/** The first revision that can contain a change. An empty etcd starts at revision 1. */
const FIRST_REVISION = 2;
/** The number of revisions that one call examines. It grows with their age, because etcd loads all later revisions. */
const WINDOW = { least: 1_000, most: 20_000 };
/** The number of watch responses after which a call gives up the older half of its remaining revisions. */
const ROUNDS_MAX = 8;

type Watch = (from: number) => Promise<KvWatchOk>;

/** Returns the handlers for times and authors, which are all unknown, and for the log of revisions. */
export function logAnswers(
  parts: ClusterParts,
  limits: KvLimits,
): EtcdAnswers<"stamps" | "revisionAt" | "log"> {
  return {
    async stamps({ keys, consistency }, call) {
      const newest = Math.max(0, ...keys.map(({ revision }) => revision));
      await new EtcdReader(parts, call, newest, consistency).read();
      return { status: KvStatus.KV_OK, stamps: keys.map(() => UNKNOWN_STAMP) };
    },
    revisionAt: async () => refusal(KvStatus.KV_NO_STAMPS, NO_STAMPS),
    async log(args, call, context) {
      if (args.flags & KV_LOG_COMPLETE) return refusal(KvStatus.KV_INVALID, NO_INDEX);
      if (needsStamps(args)) return refusal(KvStatus.KV_NO_STAMPS, NO_STAMPS);
      const reader = new EtcdReader(parts, call, args.revision, args.consistency);
      // The page's values come from watches. Reserve room for the page and for one response of a watch.
      if (args.flags & KV_LOG_VALUES)
        await call.claim?.reserve({ kind: "page", pairs: logLimitOf(args), bytes: 2 * limits.rangeBytes });
      await reader.read();
      const watched = { cluster: 0, spans: args.spans, flags: watchFlagsOf(args), waitMs: 0, gatherMs: 0 };
      const watch: Watch = async (from) => {
        const result = await parts.watchers.watch({ ...watched, from }, call, context);
        if (result.status !== KvStatus.KV_OK) throw new Refused(result.status, result.message);
        if (result.ok.next <= from) throw new Refused(KvStatus.KV_UNAVAILABLE);
        return result.ok;
      };
      const newest = reader.revision;
      const after = Math.max(args.after, FIRST_REVISION - 1);
      const window = Math.min(Math.max(call.revision - newest, WINDOW.least), WINDOW.most);
      const page = new NewestEntries(logLimitOf(args), limits.rangeBytes, Math.max(after, newest - window));
      try {
        await page.fill(watch, newest);
        return okWith(page.result(after, false));
      } catch (error) {
        if (!hasCode(error, "COMPACTED")) throw error;
        const oldest = await reader.oldest(page.after);
        const rest = new NewestEntries(logLimitOf(args), limits.rangeBytes, oldest);
        await rest.fill(watch, newest);
        return okWith(rest.result(oldest, true));
      }
    },
  };
}

function watchFlagsOf({ flags }: KvLogArgs): number {
  return (
    (flags & KV_LOG_VALUES ? KV_WATCH_PREVIOUS : KV_WATCH_NO_VALUES) |
    (flags & KV_LOG_LOCKS ? 0 : KV_WATCH_NO_LOCKS)
  );
}

/** Keeps the newest entries that fit into a response. etcd can only report changes from the oldest to the newest. */
class NewestEntries {
  /** The entries are complete for the revisions after this one. */
  after: number;
  private readonly limit: number;
  private readonly limitBytes: number;
  private entries: KvLogEntry[] = [];
  private bytes = 0;

  constructor(limit: number, limitBytes: number, after: number) {
    this.limit = limit;
    this.limitBytes = limitBytes;
    this.after = after;
  }

  async fill(watch: Watch, newest: number): Promise<void> {
    for (let from = this.after + 1, round = 1; from <= newest; round++) {
      if (round % ROUNDS_MAX === 0 && newest - from >= ROUNDS_MAX) {
        from += Math.floor((newest - from) / 2);
        this.after = from - 1;
        this.entries = [];
        this.bytes = 0;
      }
      const { events, next } = await watch(from);
      for (const entry of entriesOf(events)) if (entry.revision <= newest) this.add(entry);
      from = next;
    }
  }

  /** @param end  the revision at which the whole log ends */
  result(end: number, isCompacted: boolean): KvLogOk {
    const isLast = this.after <= end;
    return {
      entries: this.entries.toReversed(),
      next: isLast ? 0 : this.after,
      cutOff: isLast && isCompacted,
    };
  }

  private add(entry: KvLogEntry): void {
    this.entries.push(entry);
    this.bytes += logEntryBytes(entry);
    while (this.entries.length > this.limit || (this.entries.length > 1 && this.bytes > this.limitBytes)) {
      const dropped = this.entries.shift()!;
      this.bytes -= logEntryBytes(dropped);
      this.after = dropped.revision;
    }
  }
}

/** Groups the events of a watch by revision. */
function entriesOf(events: readonly KvEvent[]): KvLogEntry[] {
  const byRevision = new Map<number, KvEvent[]>();
  for (const event of events) {
    const group = byRevision.get(event.pair.modRevision) ?? [];
    group.push(event);
    byRevision.set(event.pair.modRevision, group);
  }
  return Array.from(byRevision, ([revision, group]) => ({ revision, stamp: UNKNOWN_STAMP, events: group }));
}
