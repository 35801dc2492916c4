import { type KvPutResult, type KvPutSeriesArgs, KvStatus } from "../../gen/kv.ts";
import { type Decision, Effect } from "../../protocol/model/decision.ts";
import { TransactionRefusal } from "../../protocol/model/draft.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { LeasedState } from "./leases.ts";
import { NewBindings } from "./new-bindings.ts";

/** Evaluates KV_PUT_SERIES. The returned effect makes the same changes as consecutive puts would. */
export function decideSeries(
  { store, leases }: LeasedState,
  { key, lease, values }: KvPutSeriesArgs,
): Decision<KvPutResult> {
  const attached = lease.some(Boolean) ? lease : undefined;
  const prepare = (value: Uint8Array): (() => void) => {
    const at = store.locate(key);
    const put = (): void => void store.putAt(at, value);
    if (attached === undefined) return put;
    const bindings = new NewBindings(store, leases, [{ at, value, lease: attached }]);
    return () => bindings.make(put);
  };
  try {
    // If the lease accepts the key for the first put, it does so for the others.
    prepare(values[0]!);
  } catch (error) {
    if (error instanceof TransactionRefusal) return refusal(error.status, error.message);
    throw error;
  }
  const place = store.locate(key);
  const keyVersion = store.ageAt(place).keyVersion + 1;
  const ok = { revision: store.revision + 1, prevRevision: place.modRevision, keyVersion };
  return new Effect({ status: KvStatus.KV_OK, ok }, () => {
    for (const value of values) prepare(value)();
  });
}
