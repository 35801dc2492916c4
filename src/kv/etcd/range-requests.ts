import type { RangeRequest, RangeResponse__Output, TxnResponse__Output } from "../gen/etcd.ts";
import type { Attempt } from "./client.ts";
import { hasCode } from "./errors.ts";
import { RANGE, TXN } from "./protocol.ts";

type RangeResponses = Pick<TxnResponse__Output, "header" | "responses">;

/**
 * Reads one or more ranges atomically, in a way that is safe for the member's version. A read of a single key always
 * returns the key's lease. A keys-only read of several keys may not.
 */
export function readingOf(ranges: readonly RangeRequest[], serializable: boolean): Attempt<RangeResponses> {
  return (connection, envelope, timeoutMs) => {
    const { readsInTransactions, withLease } = connection.traits;
    const requests = ranges.map((range) => {
      const needsLease = range.keysOnly === true && range.rangeEnd === undefined;
      if (needsLease) return { serializable, ...range, ...withLease };
      return serializable ? { serializable, ...range } : range;
    });
    return readsInTransactions
      ? connection.ask(TXN, { success: requests.map((range) => ({ range })) }, envelope, timeoutMs)
      : readSeparately(requests, (request) => connection.ask(RANGE, request, envelope, timeoutMs));
  };
}

/** Reads ranges without a transaction. The first response fixes the revision for the other requests. */
async function readSeparately(
  [first, ...others]: readonly RangeRequest[],
  send: (request: RangeRequest) => Promise<RangeResponse__Output>,
): Promise<RangeResponses> {
  for (;;) {
    const leading = await send(first!);
    const { header } = leading;
    const rest = await Promise.all(
      others.map((request) =>
        send({ ...request, revision: request.revision || header!.revision }).catch((error: unknown) => {
          // A read of the current state starts over if a compaction has overtaken it.
          if (hasCode(error, "COMPACTED") && !request.revision) return undefined;
          throw error;
        }),
      ),
    );
    if (rest.every((range) => range !== undefined))
      return { header, responses: [leading, ...rest].map((range) => ({ range, deleteRange: null })) };
  }
}
