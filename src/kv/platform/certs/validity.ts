import type { X509Certificate } from "node:crypto";

const DAY_MS = 86_400_000;
/**
 * A certificate counts as expiring soon in its last 30 days or the last tenth of its lifetime, whichever is shorter.
 * Automatic renewal would have happened by then.
 */
const SOON_MS = 30 * DAY_MS;
const SOON_PART = 1 / 10;

/** The advice for a CA that expires. No certificate is valid for longer than its CA. */
export const REPLACE_AUTHORITY =
  'renewing a certificate does not help, so follow "Replace the CA" in docs/operations/security.md';

/** Returns whether a certificate expires soon or has already expired. */
export function endsSoon(certificate: X509Certificate): boolean {
  return endMs(certificate) - Date.now() <= warningPeriodMs(certificate);
}

/** Returns for how long before its expiry a certificate counts as expiring soon. */
export function warningPeriodMs(certificate: X509Certificate): number {
  return Math.min(SOON_MS, (endMs(certificate) - startMs(certificate)) * SOON_PART);
}

export function startMs({ validFrom }: X509Certificate): number {
  return Date.parse(validFrom);
}

/** Whether less than half of this period has passed. */
export function isEarlyIn(fromMs: number, untilMs: number): boolean {
  return Date.now() < (fromMs + untilMs) / 2;
}

export function endMs({ validTo }: X509Certificate): number {
  return Date.parse(validTo);
}

/** Returns the whole days until a certificate expires. The result is negative after it has expired. */
export function daysLeft(certificate: X509Certificate): number {
  return Math.floor((endMs(certificate) - Date.now()) / DAY_MS);
}

/** Returns a certificate's expiry date, such as 2027-12-20. */
export function lastDay({ validTo }: X509Certificate): string {
  return new Date(validTo).toISOString().slice(0, 10);
}

/** A time to the minute, for people who have to compare two clocks. Default: now. */
export function clockText(timeMs: number = Date.now()): string {
  return `${new Date(timeMs).toISOString().slice(0, 16).replace("T", " ")} UTC`;
}

export function isNotYetValid({ validFrom }: X509Certificate): boolean {
  return Date.parse(validFrom) > Date.now();
}

export function hasExpired(certificate: X509Certificate): boolean {
  return isPast(endMs(certificate));
}

export function isPast(timeMs: number): boolean {
  return timeMs < Date.now();
}

/**
 * Why a certificate is not valid now; undefined if it is.
 * @param name  how the message refers to it
 * @param remedy  what to do if it has expired
 */
export function validityProblem(
  certificate: X509Certificate,
  name: string,
  remedy: string,
): string | undefined {
  const clock = `according to the local clock (${clockText()})`;
  if (hasExpired(certificate))
    return `${name} has expired ${clock}: it was valid until ${lastDay(certificate)}; ${remedy}`;
  if (isNotYetValid(certificate))
    return `${name} is not valid before ${new Date(certificate.validFrom).toISOString()} ${clock}: correct the clock, or wait`;
  return undefined;
}
