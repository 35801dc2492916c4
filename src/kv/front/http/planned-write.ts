import { PinnedReader } from "../../bulk/reading/store-reader.ts";
import { isTooLarge } from "../../bulk/writing/step-writer.ts";
import { hasCode } from "../../client/calls/try-failure.ts";
import { KvConditionsError, KvRefusedError } from "../../client/errors.ts";
import { KvTransaction } from "../../client/keys/transaction.ts";
import { type KvBranch, KvStatus, type KvTxnOk } from "../../gen/kv.ts";
import type { Idempotency } from "./idempotency.ts";
import { Problem } from "./problem.ts";
import type { Reply } from "./reply.ts";
import type { ApiRequest } from "./route.ts";
import type { Store } from "./store.ts";

/** Reads only through `reader`, and writes only with `txn`, on the condition that what it has read is still current. */
type PlannedWrite = (reader: PinnedReader, txn: () => KvTransaction) => Promise<Reply>;

const ATTEMPTS = 20;

/**
 * Runs a write whose transaction depends on what it reads, and plans it again after a conflict. With an Idempotency-Key, the
 * cluster records the revision of each attempt. A retry therefore makes the same transactions, and gets their first results.
 * @param description  everything in the request that decides what it writes
 */
export async function writePlanned(
  { kv, idempotency }: Pick<ApiRequest, "kv" | "idempotency">,
  description: string,
  write: PlannedWrite,
): Promise<Reply> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
    const current = await kv.currentRevision();
    const claimed = attempt === 1 ? idempotency?.session : idempotency?.sessionFor(`plan ${attempt}`);
    const revision = (await idempotency?.claim(description, claimed)) ?? current;
    const mayBeRetry = revision < current;
    let sent = 0;
    const txn = (): KvTransaction =>
      new KvTransaction((branches) =>
        idempotency === undefined
          ? kv.transact(branches, {})
          : transactOnce(kv, idempotency, `write ${attempt}.${++sent}`, branches, mayBeRetry),
      );
    try {
      return await write(new PinnedReader(kv, revision), txn);
    } catch (error) {
      if (mayBeRetry && hasCode(error, "COMPACTED"))
        throw new Problem(
          "UNCERTAIN",
          "the history has been compacted since an earlier attempt, which may have been applied",
        );
      if (!(error instanceof KvConditionsError)) throw error;
    }
  }
  throw new Problem("CONFLICT", "other clients keep changing the keys; nothing was changed");
}

/** A session does not record that its transaction was too large, but a retry must continue with the same smaller one. */
async function transactOnce(
  kv: Store,
  idempotency: Idempotency,
  name: string,
  branches: readonly KvBranch[],
  mayBeRetry: boolean,
): Promise<KvTxnOk> {
  const fact = `${name} is too large`;
  if (mayBeRetry && (await idempotency.isMarked(fact)))
    throw new KvRefusedError("the server", KvStatus.KV_TOO_LARGE, "the transaction is too large");
  try {
    return await kv.transact(branches, {}, idempotency.sessionFor(name));
  } catch (error) {
    if (isTooLarge(error) && !(await idempotency.mark(fact)))
      throw new Problem("UNAVAILABLE", "the Idempotency-Key could not be recorded; nothing was changed");
    throw error;
  }
}
