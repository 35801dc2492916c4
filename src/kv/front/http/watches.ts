import type { IncomingHttpHeaders } from "node:http";
import { changeJson } from "../../client/keys/json-views.ts";
import { WATCH_WAIT_MS } from "../../client/policy.ts";
import type { KvBatch, KvWatchOptions } from "../../client/watches/watch.ts";
import { KV_WAIT_MAX_MS } from "../../gen/kv.ts";
import { Deadline } from "../../platform/deadline.ts";
import { DEFAULT_POLL_WAIT_MS } from "../policy.ts";
import { realClock } from "../real-ports.ts";
import { Problem, problemOf } from "./problem.ts";
import { type AwaitedChange, encodedReply, type Reply } from "./reply.ts";
import type { ApiRequest, Route } from "./route.ts";
import { firstRevisionOf } from "./times.ts";
import { WatchReader } from "./watch-reader.ts";

const WATCHED = ["key", "prefix", "from", "after", "values", "withLocks", "withoutLocks"];

export const WATCH_ROUTES: readonly Route[] = [
  { method: "GET", path: "watch", parameters: [...WATCHED, "waitMs"], lane: "watches", answer: poll },
  { method: "GET", path: "events", parameters: [...WATCHED, "state"], lane: "watches", answer: stream },
];

const SHORTEST_WAIT_MS = 64;
const RETRY = "retry: 1000\n";

async function watchOptions(request: ApiRequest): Promise<KvWatchOptions> {
  const { query, headers } = request;
  const key = query.bytes("key");
  const prefix = query.bytes("prefix");
  // A browser reconnects with the same URL, so Last-Event-ID overrides the start position in the query.
  const resumed = String(headers["last-event-id"] ?? "") || undefined;
  const from = resumed === undefined ? await firstRevisionOf(request, "from") : undefined;
  return {
    ...(key !== undefined && { key }),
    ...(prefix !== undefined && { prefix }),
    ...(from !== undefined && { from }),
    withLocks: query.flag("withLocks"),
    withoutLocks: query.flag("withoutLocks"),
    after: resumed ?? (query.text("after") || undefined),
  };
}

/** Waits until the watch is established, so that a failure to start it gets its own HTTP status. */
async function firstPage<Encoded extends object>(
  reader: WatchReader<Encoded>,
  timeoutMs: number,
): Promise<Encoded> {
  const first = reader.next();
  // Time out only if the watch is not established. An established watch is merely queued for CPU time or memory.
  if ((await new Deadline(realClock, timeoutMs).race(first)) === undefined && !reader.isEstablished)
    throw new Problem("UNAVAILABLE", "this server cannot serve watches at the moment; try another server");
  return first;
}

/** Serves a long poll. It responds with the first page of changes, or with no changes when the wait expires. */
async function poll(request: ApiRequest): Promise<Reply> {
  const { query } = request;
  const deadline = new Deadline(
    realClock,
    query.integer("waitMs", 0, KV_WAIT_MAX_MS) ?? DEFAULT_POLL_WAIT_MS,
  );
  const hasValues = query.flag("values", true);
  const reader = new WatchReader(request, await watchOptions(request), (batches) => {
    const changes = batches.flatMap((batch) => changesJson(batch, hasValues));
    const { position } = batches.at(-1)!;
    return {
      hasChanges: changes.length > 0,
      reply: encodedReply({ buildJson: () => ({ changes, position }) }),
    };
  });
  return (await untilChange(reader, deadline, request.timeoutMs)).reply;
}

export async function changesInTime(
  request: ApiRequest,
  { prefix, after, waitMs }: AwaitedChange,
): Promise<boolean> {
  const reader = new WatchReader(request, { prefix, from: after + 1 }, (batches) => ({
    hasChanges: batches.some(({ changes }) => changes.length > 0),
  }));
  return (await untilChange(reader, new Deadline(realClock, waitMs), request.timeoutMs)).hasChanges;
}

/** Returns the first page that has changes, or the last page before the deadline. */
async function untilChange<Page extends { readonly hasChanges: boolean }>(
  reader: WatchReader<Page>,
  deadline: Deadline,
  timeoutMs: number,
): Promise<Page> {
  let page = await firstPage(reader, timeoutMs);
  while (!page.hasChanges) {
    const next = await deadline.race(reader.next(() => storeWaitMs(deadline)));
    if (next === undefined) break;
    page = next;
  }
  return page;
}

/**
 * Returns the wait time for a long poll's next call to the store, which reports progress only when a wait ends. The
 * waits get shorter towards the end of the poll, so that it returns a recent position. They are powers of two, because
 * only polls with equal waits share a call.
 */
function storeWaitMs({ leftMs }: Deadline): number {
  const remainingMs = Math.max(leftMs - SHORTEST_WAIT_MS, SHORTEST_WAIT_MS);
  return Math.min(WATCH_WAIT_MS, 2 ** Math.floor(Math.log2(remainingMs)));
}

/** Server-sent events: one for each revision, whose id is the position after it. */
async function stream(request: ApiRequest): Promise<Reply> {
  const hasValues = request.query.flag("values", true);
  const options = { ...(await watchOptions(request)), withState: request.query.flag("state") };
  const reader = new WatchReader(request, options, (batches) =>
    Buffer.from(batches.map((batch) => eventText(batch, hasValues)).join("")),
  );
  const unsent = [Buffer.concat([Buffer.from(RETRY), await firstPage(reader, request.timeoutMs)])];
  let hasEnded = false;
  const lastEvent = (error: unknown): Buffer => {
    const problem = problemOf(error);
    if (problem === undefined) throw error;
    hasEnded = true;
    return Buffer.from(problemEvent(problem));
  };
  return { events: async () => (hasEnded ? undefined : (unsent.pop() ?? reader.next().catch(lastEvent))) };
}

/**
 * Builds a reply that makes a browser reconnect its event stream. An `EventSource` gives up after any status but 200,
 * so a temporary problem is sent as a stream that ends.
 */
export function reconnectReply(headers: IncomingHttpHeaders, problem: Problem): Reply {
  // Echo the client's Last-Event-ID. By the HTML standard, an event without an id at the start of a stream clears the
  // client's position.
  const position = headers["last-event-id"];
  const id = position === undefined ? "" : `id: ${position}\n`;
  return {
    contentType: "text/event-stream",
    headers: problem.headers,
    body: `${RETRY}${id}${problemEvent(problem)}`,
  };
}

function problemEvent(problem: Problem): string {
  return `event: problem\ndata: ${JSON.stringify(problem)}\n\n`;
}

function eventText(batch: KvBatch, hasValues: boolean): string {
  const { kind, revision, position } = batch;
  if (kind === "progress") return `id: ${position}\n\n`;
  const data = JSON.stringify({ revision, changes: changesJson(batch, hasValues) });
  return `event: ${kind}\nid: ${position}\ndata: ${data}\n\n`;
}

function changesJson({ changes }: KvBatch, hasValues: boolean): object[] {
  return changes.map((change) => changeJson(change, { values: hasValues }));
}
