import { jsonData } from "../../../base/json-data.ts";
import type { TimePeriod } from "../../../base/time-period.ts";
import { boundsOf } from "../../client/arguments/read-arguments.ts";
import { stampJson } from "../../client/keys/json-views.ts";
import { findRevision, MISMATCHES } from "../../client/keys/revision-search.ts";
import { oldestEntries } from "../../client/keys/selected-log.ts";
import { Problem } from "./problem.ts";
import { percentEncoded } from "./query.ts";
import type { ApiRequest } from "./route.ts";

/**
 * Returns the only revision that changed a key with the prefix in a period.
 * @param wasAccepted  whether an earlier attempt of this request set out to undo a revision. That undo can itself have
 *   fallen into the period, after the revision that it reversed.
 * @throws Problem with the candidates, if there is no such revision
 */
export async function revisionToUndo(
  request: ApiRequest,
  prefix: Buffer,
  period: TimePeriod,
  wasAccepted: ((revision: number) => Promise<boolean>) | undefined,
): Promise<number> {
  const selection = { spans: [boundsOf({ prefix })] };
  const found = await findRevision(request.kv, selection, period);
  if (found.mismatch === undefined) return found.entry.revision;
  if (found.mismatch === "CONFLICT" && wasAccepted !== undefined) {
    const times = { since: period.startMs, until: period.endMs };
    const [oldest] = await oldestEntries(request.kv, selection, times, 1);
    if (oldest !== undefined && (await wasAccepted(oldest.revision))) return oldest.revision;
  }
  const candidates = found.candidates.map((entry) => ({
    revision: entry.revision,
    ...stampJson(entry),
    ...jsonData("key", entry.changes[0]!.key),
    url: undoUrl(request, prefix, entry.revision),
  }));
  const start = new Date(period.startMs).toISOString();
  const end = new Date(period.endMs).toISOString();
  const detail = `${MISMATCHES[found.mismatch]} from ${start} to ${end}; name a revision instead`;
  const times = found.mismatch === "CONFLICT" ? `&since=${start}&until=${end}` : "";
  const logUrl = `/v1/log?prefix=${percentEncoded(prefix)}${times}`;
  throw new Problem(found.mismatch, detail, {
    fields: { candidates, moreCandidates: found.hasMore, logUrl },
  });
}

/** Returns the request's own URL with a revision in place of the time. */
function undoUrl({ query }: ApiRequest, prefix: Buffer, revision: number): string {
  const prefixPart = prefix.length > 0 ? `&prefix=${percentEncoded(prefix)}` : "";
  const readablePart = query.flag("readableOnly") ? "&readableOnly=true" : "";
  return `/v1/undo?revision=${revision}${prefixPart}${readablePart}`;
}
