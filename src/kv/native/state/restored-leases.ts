import { decodeXdr, encodeXdr } from "../../../xdr/index.ts";
import { storeLeasesCodec, storeStateItemCodec } from "../../gen/store.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { seal, unseal } from "../../record-format/record-codec.ts";
import { LEASES_ID } from "./leases.ts";
import { itemCodec } from "./section.ts";

/**
 * Adapts an item from a backup for a new cluster. Leases get their full time to live again, since their
 * owners could not renew them in the meantime.
 * @param item  a sealed store_state_item
 */
export function restoredStateItem(item: Uint8Array, logTimeMs: number): Uint8Array {
  const { id, state } = unseal(storeStateItemCodec, item);
  if (!toLatin1(id).startsWith(LEASES_ID)) return item;
  const page = decodeXdr(itemCodec, state);
  const leases = decodeXdr(storeLeasesCodec, page.content).leases.map((lease) => ({
    ...lease,
    deadlineMs: logTimeMs + lease.ttlMs,
  }));
  const content = encodeXdr(storeLeasesCodec, { leases });
  return seal(storeStateItemCodec, { id, state: encodeXdr(itemCodec, { ...page, content }) });
}
