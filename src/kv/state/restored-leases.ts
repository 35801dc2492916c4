import { decodeXdr, encodeXdr } from "../../xdr/index.ts";
import { storeLeasesCodec, storeSessionCodec } from "../gen/store.ts";
import { toLatin1 } from "../store/latin1.ts";
import { seal, unseal } from "../store/record-codec.ts";
import { LEASES_ID } from "./lease-pages.ts";
import { sessionCodec } from "./session-codec.ts";
import { rememberedBytes } from "./writes.ts";

/**
 * Adapts a session from a backup for a new cluster. Leases get their full time to live again, since their
 * owners could not renew them in the meantime.
 * @param item  a sealed store_session
 */
export function restoredSession(item: Uint8Array, logTimeMs: number): Uint8Array {
  const { id, state } = unseal(storeSessionCodec, item);
  if (!toLatin1(id).startsWith(LEASES_ID)) return item;
  const session = decodeXdr(sessionCodec, state);
  const leases = decodeXdr(storeLeasesCodec, rememberedBytes(session.last)).leases.map((lease) => ({
    ...lease,
    deadlineMs: logTimeMs + lease.ttlMs,
  }));
  const last = encodeXdr(storeLeasesCodec, { leases });
  return seal(storeSessionCodec, { id, state: encodeXdr(sessionCodec, { ...session, last }) });
}
