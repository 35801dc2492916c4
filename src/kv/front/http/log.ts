import { logEntryJson } from "../../client/keys/json-views.ts";
import { KV_EVENTS_MAX } from "../../gen/kv.ts";
import { Problem } from "./problem.ts";
import type { Reply } from "./reply.ts";
import type { ApiRequest, Route } from "./route.ts";
import { READING, revisionOf, timeOf } from "./times.ts";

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
      "limit",
      ...READING,
    ],
    lane: "listings",
    answer: log,
  },
];

async function log(request: ApiRequest): Promise<Reply> {
  const { kv, query } = request;
  const key = query.bytes("key");
  const prefix = query.bytes("prefix");
  const since = timeOf(request, "since");
  const until = timeOf(request, "until");
  const user = query.text("user");
  const values = query.flag("values");
  const serializable = query.flag("serializable");
  const options = {
    ...(key !== undefined && { key }),
    ...(prefix !== undefined && { prefix }),
    ...(since !== undefined && { since }),
    ...(until !== undefined && { until }),
    ...(user !== undefined && { user }),
    values,
    serializable,
    withLocks: query.flag("withLocks"),
    limit: query.integer("limit", 1, KV_EVENTS_MAX) ?? KV_EVENTS_MAX,
    after: (await revisionOf(request, "after", 0)) ?? 0,
  };
  // Report the revision at which the log starts, so that a client can poll for newer changes even if nothing matched.
  const revision = (await revisionOf(request, "revision")) ?? (await kv.currentRevision(serializable));
  if (options.after > revision && options.after > (await kv.currentRevision(serializable)))
    throw new Problem("FUTURE_REVISION", `after names revision ${options.after}, which does not exist yet`);
  const { entries, next, isCutOff } = (await kv.log({ ...options, revision }).next()).value!;
  return {
    buildJson: () => ({
      // Revision 0 reads the current revision, so the first writes to an empty store can appear.
      revision: revision || (entries[0]?.revision ?? 0),
      entries: entries.map((entry) => logEntryJson(entry, { values })),
      next,
      cutOff: isCutOff,
    }),
  };
}
