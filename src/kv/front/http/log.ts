import { jsonData } from "../../../base/json-data.ts";
import type { TimePeriod } from "../../../base/time-period.ts";
import { keysRetypedAt } from "../../bulk/marks/key-types.ts";
import { StoreReader } from "../../bulk/reading/store-reader.ts";
import { hasCode } from "../../client/calls/try-failure.ts";
import { logEntryJson } from "../../client/keys/json-views.ts";
import type { KvLogEntry } from "../../client/keys/revision-log.ts";
import { isMarksKey } from "../../document/marks.ts";
import { KV_EVENTS_MAX } from "../../gen/kv.ts";
import { Problem } from "./problem.ts";
import { pairsBytes, type Reply } from "./reply.ts";
import type { ApiRequest, Route } from "./route.ts";
import { READING, revisionOf, revisionOrTimeOf } from "./times.ts";

export const LOG_ROUTES: readonly Route[] = [
  {
    method: "GET",
    path: "log",
    parameters: [
      "key",
      "prefix",
      "since",
      "until",
      "user",
      "after",
      "values",
      "withLocks",
      "withoutMarks",
      "limit",
      ...READING,
    ],
    lane: "listings",
    answer: log,
  },
];

/** Returns the lower of the revisions that `revision` and `until` name, if any. */
async function newestRevisionOf(
  request: ApiRequest,
  until: number | TimePeriod | undefined,
): Promise<number | undefined> {
  const revision = await revisionOf(request, "revision");
  return typeof until === "number" ? Math.min(until, revision ?? until) : revision;
}

async function log(request: ApiRequest): Promise<Reply> {
  const { kv, query } = request;
  const key = query.bytes("key");
  const prefix = query.bytes("prefix");
  const since = revisionOrTimeOf(request, "since", 0);
  const until = revisionOrTimeOf(request, "until");
  const user = query.text("user")?.replace(/^user:/, "");
  const values = query.flag("values");
  const serializable = query.flag("serializable");
  const options = {
    ...(key !== undefined && { key }),
    ...(prefix !== undefined && { prefix }),
    ...(typeof since === "object" && { since: since.startMs }),
    ...(typeof until === "object" && { until: until.endMs }),
    ...(user !== undefined && { user }),
    values,
    serializable,
    withLocks: query.flag("withLocks"),
    limit: query.integer("limit", 1, KV_EVENTS_MAX) ?? KV_EVENTS_MAX,
    after: Math.max((await revisionOf(request, "after", 0)) ?? 0, typeof since === "number" ? since - 1 : 0),
  };
  // Report the revision at which the log starts, so that a client can poll for newer changes even if nothing matched.
  const revision = (await newestRevisionOf(request, until)) ?? (await kv.currentRevision(serializable));
  if (options.after > revision && options.after > (await kv.currentRevision(serializable)))
    throw new Problem(
      "FUTURE_REVISION",
      `the log starts after revision ${options.after}, which does not exist yet`,
    );
  const { entries, next, isCutOff } = (await kv.log({ ...options, revision }).next()).value!;
  const reader = query.flag("withoutMarks") ? new StoreReader(kv) : undefined;
  const shown =
    reader && (await Array.fromAsync(entries, (entry) => entryWithoutMarks(reader, entry, values)));
  return {
    dataBytes: pairsBytes(entries.flatMap(({ changes }) => changes)),
    buildJson: () => ({
      // Revision 0 reads the current revision, so the first writes to an empty store can appear.
      revision: revision || (entries[0]?.revision ?? 0),
      entries: shown?.flat() ?? entries.map((entry) => logEntryJson(entry, { values })),
      next,
      cutOff: isCutOff,
    }),
  };
}

/** If a revision has changed only marks, its changes are the keys that got another type. Without any, it is left out. */
async function entryWithoutMarks(reader: StoreReader, entry: KvLogEntry, values: boolean): Promise<object[]> {
  const { revision } = entry;
  const changes = entry.changes.filter(({ key }) => !isMarksKey(key));
  const json = logEntryJson({ ...entry, changes }, { values });
  if (changes.length > 0) return [json];
  const marksKeys = entry.changes.map(({ key }) => key);
  const keys = await keysRetypedAt(reader, revision, marksKeys).catch((error: unknown) => {
    if (hasCode(error, "COMPACTED")) return [];
    throw error;
  });
  const retypings = keys.map((key) => ({ kind: "retype", ...jsonData("key", key), modRevision: revision }));
  return keys.length === 0 ? [] : [{ ...json, changes: retypings }];
}
