import { changeJson } from "../client/json-views.ts";
import type { KvBatch, KvChange, KvWatchOptions } from "../client/watch.ts";
import { realClock } from "../front/real-ports.ts";
import { KV_EVENTS_MAX, KV_WAIT_MAX_MS } from "../gen/kv.ts";
import { Problem, problemOf } from "./problem.ts";
import type { ApiRequest, Reply, Route } from "./route.ts";

const WATCHED = ["key", "prefix", "from", "after", "values"];

export const WATCH_ROUTES: readonly Route[] = [
  { method: "GET", path: "watch", parameters: [...WATCHED, "waitMs"], lane: "watches", answer: poll },
  { method: "GET", path: "events", parameters: [...WATCHED, "state"], lane: "watches", answer: stream },
];

const DEFAULT_WAIT_MS = 30_000;
const LATE = Symbol("late");

type Batches = AsyncGenerator<KvBatch, void>;

/** Resolves when the watch stands, so that what is in its way gets a status of its own. */
async function begin(request: ApiRequest, more: KvWatchOptions): Promise<{ first: KvBatch; rest: Batches }> {
  const { kv, query, headers, timeoutMs } = request;
  const key = query.bytes("key");
  const prefix = query.bytes("prefix");
  const from = query.integer("from", 1);
  // A browser comes back with the same URL.
  const resumed = String(headers["last-event-id"] ?? "") || undefined;
  const rest = kv.watchBatches({
    ...(key !== undefined && { key }),
    ...(prefix !== undefined && { prefix }),
    ...(from !== undefined && resumed === undefined && { from }),
    ...more,
    after: resumed ?? (query.text("after") || undefined),
    signal: request.beginWait(),
  });
  const first = await within(timeoutMs, rest.next());
  if (first === LATE)
    throw new Problem("UNAVAILABLE", "this server cannot serve watches at the moment; try another server");
  return { first: first.value!, rest };
}

/** The watch ends with the request, by its signal. */
async function within<Result>(ms: number, wait: Promise<Result>): Promise<Result | typeof LATE> {
  let cancel = (): void => {};
  const late = new Promise<typeof LATE>((resolve) => {
    if (ms <= 0) realClock.endOfTurn(() => resolve(LATE));
    else cancel = realClock.after(ms, () => resolve(LATE));
  });
  return Promise.race([wait, late]).finally(cancel);
}

/** Answers with the first changes, and with those that are known at once after them. */
async function poll(request: ApiRequest): Promise<Reply> {
  const { query } = request;
  const endMs = realClock.nowMs() + (query.integer("waitMs", 0, KV_WAIT_MAX_MS) ?? DEFAULT_WAIT_MS);
  const hasValues = query.flag("values", true);
  const { first, rest } = await begin(request, {});
  const changes: KvChange[] = [];
  let { position } = first;
  while (changes.length < KV_EVENTS_MAX) {
    const next = await within(changes.length > 0 ? 0 : endMs - realClock.nowMs(), rest.next());
    if (next === LATE || next.done === true) break;
    ({ position } = next.value);
    changes.push(...next.value.changes);
  }
  rest.return().catch(() => {});
  return {
    buildJson: () => ({
      changes: changes.map((change) => changeJson(change, { values: hasValues })),
      position,
    }),
  };
}

/** Server-sent events: one for each revision, whose id is the position after it. */
async function stream(request: ApiRequest): Promise<Reply> {
  const hasValues = request.query.flag("values", true);
  const { first, rest } = await begin(request, { withState: request.query.flag("state") });
  const eventOf = ({ kind, revision, changes, position }: KvBatch): string => {
    const data = JSON.stringify({
      revision,
      changes: changes.map((change) => changeJson(change, { values: hasValues })),
    });
    return kind === "progress" ? `id: ${position}\n\n` : `event: ${kind}\nid: ${position}\ndata: ${data}\n\n`;
  };
  async function* events(): AsyncGenerator<Uint8Array> {
    try {
      yield request.compute(() => Buffer.from(`retry: 1000\n${eventOf(first)}`));
      for await (const batch of rest) yield request.compute(() => Buffer.from(eventOf(batch)));
    } catch (error) {
      const problem = problemOf(error);
      if (problem === undefined) throw error;
      yield Buffer.from(`event: problem\ndata: ${JSON.stringify(problem)}\n\n`);
    } finally {
      await rest.return();
    }
  }
  return { events: events() };
}
