import { decodeXdr, encodeXdr } from "../../../xdr/index.ts";
import { type StoreGrantedLease, storeStateItemCodec } from "../../gen/store.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { seal, unseal } from "../../record-format/record-codec.ts";
import { type LeasePageFormat, PAGES_WITH_GRANTORS, PAGES_WITHOUT_GRANTORS } from "./lease-pages.ts";
import { type Item, itemCodec } from "./section.ts";

interface LeasePage {
  readonly id: Uint8Array;
  readonly page: Item;
  readonly format: LeasePageFormat;
  readonly leases: readonly StoreGrantedLease[];
}

/** Decodes a sealed store_state_item from a backup. Returns undefined if it is not a page of leases. */
export function leasePageIn(item: Uint8Array): LeasePage | undefined {
  const { id, state } = unseal(storeStateItemCodec, item);
  const name = toLatin1(id);
  const format = [PAGES_WITHOUT_GRANTORS, PAGES_WITH_GRANTORS].find(({ idPrefix }) =>
    name.startsWith(idPrefix),
  );
  if (format === undefined) return undefined;
  const page = decodeXdr(itemCodec, state);
  return { id, page, format, leases: decodeXdr(format.codec, page.content).leases };
}

/**
 * Adapts an item from a backup for a new cluster. Leases get their full time to live again, since their
 * owners could not renew them in the meantime.
 * @param item  a sealed store_state_item
 */
export function restoredStateItem(item: Uint8Array, logTimeMs: number): Uint8Array {
  const found = leasePageIn(item);
  if (found === undefined) return item;
  const { id, page, format } = found;
  const leases = found.leases.map(({ lease, grantor }) => ({
    lease: { ...lease, deadlineMs: logTimeMs + lease.ttlMs },
    grantor,
  }));
  const content = encodeXdr(format.codec, { leases });
  return seal(storeStateItemCodec, { id, state: encodeXdr(itemCodec, { ...page, content }) });
}
