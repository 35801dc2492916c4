import { decodeXdr, encodeXdr } from "../../../xdr/index.ts";
import { type StoreLease, storeLeasesCodec, storeStateItemCodec } from "../../gen/store.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { seal, unseal } from "../../record-format/record-codec.ts";
import { LEASES_ID } from "./leases.ts";
import { type Item, itemCodec } from "./section.ts";

interface LeasePage {
  readonly id: Uint8Array;
  readonly page: Item;
  readonly leases: readonly StoreLease[];
}

/** Decodes a sealed store_state_item from a backup. Returns undefined if it is not a page of leases. */
export function leasePageIn(item: Uint8Array): LeasePage | undefined {
  const { id, state } = unseal(storeStateItemCodec, item);
  if (!toLatin1(id).startsWith(LEASES_ID)) return undefined;
  const page = decodeXdr(itemCodec, state);
  return { id, page, leases: decodeXdr(storeLeasesCodec, page.content).leases };
}

/**
 * Adapts an item from a backup for a new cluster. Leases get their full time to live again, since their
 * owners could not renew them in the meantime.
 * @param item  a sealed store_state_item
 */
export function restoredStateItem(item: Uint8Array, logTimeMs: number): Uint8Array {
  const found = leasePageIn(item);
  if (found === undefined) return item;
  const { id, page } = found;
  const leases = found.leases.map((lease) => ({ ...lease, deadlineMs: logTimeMs + lease.ttlMs }));
  const content = encodeXdr(storeLeasesCodec, { leases });
  return seal(storeStateItemCodec, { id, state: encodeXdr(itemCodec, { ...page, content }) });
}
