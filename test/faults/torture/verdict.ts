import { checkLinearizability } from "../../support/histories/check-linearizability.ts";
import { checkRevisions } from "../../support/histories/check-revisions.ts";
import type { HistoryEvent } from "../../support/histories/event.ts";
import { requireWellFormed } from "../../support/histories/history-file.ts";
import { tornTwins } from "../../support/histories/twins.ts";
import { violationText } from "../../support/histories/violation.ts";

/** What a server says once all clients have stopped and all servers are back. */
export interface FinalServer {
  readonly server: number;
  readonly revision: number;
  readonly storeHash: number;
}

/**
 * Holds what the clients were told against itself, and the servers against each other.
 *
 * @param statesLimit  see `checkLinearizability`
 * @param isWhole  false: others have written, too, so the revisions cannot be followed
 * @returns each promise that was broken, with the operations that show it; none: all were kept
 */
export function findBrokenPromises(
  events: readonly HistoryEvent[],
  servers: readonly FinalServer[],
  statesLimit?: number,
  isWhole = true,
): string[] {
  return [...brokenInHistory(events, statesLimit, isWhole), ...differences(servers)];
}

/** The same for a history alone. */
export function brokenInHistory(
  events: readonly HistoryEvent[],
  statesLimit?: number,
  isWhole = true,
): string[] {
  requireWellFormed(events);
  const byRevision = isWhole ? checkRevisions(events) : [];
  const verdict = checkLinearizability(events, statesLimit);
  const byOrder = verdict.kind === "broken" ? verdict.violations : [];
  const found = [...byRevision, ...byOrder].map((violation) => violationText(events, violation));
  const texts = [...tornTwins(events), ...found];
  if (verdict.kind !== "gave up") return texts;
  const keys = verdict.keys.join(", ");
  return [...texts, `It was not found out whether the operations on ${keys} have an order.`];
}

function differences(servers: readonly FinalServer[]): string[] {
  const first = servers[0]!;
  return servers
    .filter(({ revision, storeHash }) => revision !== first.revision || storeHash !== first.storeHash)
    .map(
      (other) =>
        `server ${other.server} has revision ${other.revision} and hash ${other.storeHash}, ` +
        `server ${first.server} ${first.revision} and ${first.storeHash}`,
    );
}
