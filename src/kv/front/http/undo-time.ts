import type { TimePeriod } from "../../../base/time-period.ts";
import { stampJson } from "../../client/keys/json-views.ts";
import { findRevision, MISMATCHES, oldestIn } from "../../client/keys/revision-search.ts";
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
  const selection = { spans: [{ prefix }] };
  const found = await findRevision(request.kv, selection, period);
  if (found.mismatch === undefined) return found.entry.revision;
  if (found.mismatch === "CONFLICT" && wasAccepted !== undefined) {
    const [oldest] = await oldestIn(request.kv, selection, period, 1);
    if (oldest !== undefined && (await wasAccepted(oldest.revision))) return oldest.revision;
  }
  const candidates = found.candidates.map((entry) => ({
    revision: entry.revision,
    ...stampJson(entry),
    url: undoUrl(request, prefix, entry.revision),
  }));
  const start = new Date(period.startMs).toISOString();
  const end = new Date(period.endMs).toISOString();
  const detail = `${MISMATCHES[found.mismatch]} from ${start} to ${end}; name a revision instead`;
  throw new Problem(found.mismatch, detail, { fields: { candidates } });
}

/** Returns the request's own URL with a revision in place of the time. */
function undoUrl({ query }: ApiRequest, prefix: Buffer, revision: number): string {
  const prefixPart = prefix.length > 0 ? `&prefix=${percentEncoded(prefix)}` : "";
  const readablePart = query.flag("readableOnly") ? "&readableOnly=true" : "";
  return `/v1/undo?revision=${revision}${prefixPart}${readablePart}`;
}
