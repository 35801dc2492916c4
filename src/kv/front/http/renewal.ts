/**
 * Decides when an HTTPS client must open a new connection. A connection keeps the certificate of its handshake, and only
 * a new connection shows whether the client has renewed its files.
 */
import type { X509Certificate } from "node:crypto";
import { endMs, startMs, warningPeriodMs } from "../../platform/certs/validity.ts";
import { HTTP_RENEWAL_LEAD_MS } from "../policy.ts";

/** Limits the lead for a certificate that lasts only minutes, so that its connections are still reused. */
const LEAD_PART = 1 / 4;
/** The age at which a connection with an expiring certificate is replaced, as a part of the lead. */
const AGE_PART = 1 / 5;

/**
 * Returns the time from which a response closes its connection. All times are in ms since 1970.
 * @param endingFirst  the certificate in the client's chain that expires first
 */
export function reconnectAtMs(endingFirst: X509Certificate, openedMs: number): number {
  const expiryMs = endMs(endingFirst);
  const leadMs = Math.min(HTTP_RENEWAL_LEAD_MS, (expiryMs - startMs(endingFirst)) * LEAD_PART);
  // Start before the warnings, so that a client that has renewed in time causes none. A client that has not renewed
  // keeps each connection for a while, until the next request on that connection could come after the expiry.
  const firstMs = expiryMs - warningPeriodMs(endingFirst) - leadMs;
  return Math.min(Math.max(firstMs, openedMs + leadMs * AGE_PART), expiryMs - leadMs);
}
