import type { X509Certificate } from "node:crypto";
import type { OnEvent } from "../events/events.ts";
import { KV_USER_MAX } from "../gen/kv.ts";
import { serialName } from "../platform/certs/certificate.ts";
import { BY_COMMON_NAME, type Naming } from "../platform/certs/identity.ts";
import type { PeerChain } from "../platform/certs/peer-chains.ts";
import { daysLeft, endMs, isPast, lastDay, warningPeriodMs } from "../platform/certs/validity.ts";
import type { Clock } from "../platform/ports.ts";
import { userIn } from "./monitor/client-name.ts";
import type { ExpiringClient } from "./monitor/families.ts";
import { CERTIFICATE_IN_USE_MS } from "./policy.ts";

/** The most users that are remembered. Beyond this, those whose certificates expire last are forgotten. */
const USERS_MAX = 1_000;
/** The most users that are listed, which bounds the number of metric series. */
const LISTED_MAX = 20;
const LOG_REPEAT_MS = 86_400_000;

/** The facts about a client's certificate, including the CAs above it. */
interface Credential {
  readonly user: string;
  readonly serials: readonly string[];
  readonly endingFirst: X509Certificate;
  readonly endMs: number;
  readonly warningMs: number;
}

interface Entry {
  credential: Credential;
  seenAtMs: number;
  /** Whether the user has presented a longer-lasting certificate, during or after the latest use of this one. */
  isRenewed: boolean;
  logAtMs: number;
}

/**
 * Remembers the users whose certificates expire soon. A user stays listed between connections, because a nightly job is
 * rarely connected. The listing ends with a renewal, a revocation, or one more warning period after the expiry.
 */
export class ExpiringClients {
  private readonly clock: Pick<Clock, "nowMs">;
  private readonly onEvent: OnEvent;
  private readonly entries = new Map<string, Entry>();
  private credentials = new WeakMap<PeerChain, Credential>();
  /** The setting under which the remembered users were named. */
  private naming = BY_COMMON_NAME;

  constructor(clock: Pick<Clock, "nowMs">, onEvent: OnEvent) {
    this.clock = clock;
    this.onEvent = onEvent;
  }

  /** Records that a client is using a certificate, and logs a warning once a day if it expires soon. */
  see(shown: X509Certificate, chain: PeerChain, { hasUriUsers }: Naming = BY_COMMON_NAME): void {
    if (hasUriUsers !== this.naming.hasUriUsers) {
      // Forget the old names, because no renewal would ever end their listing.
      this.naming = { hasUriUsers };
      this.entries.clear();
      this.credentials = new WeakMap();
    }
    const credential = this.credentialOf(shown, chain);
    if (credential === undefined) return;
    const known = this.entries.get(credential.user);
    if (known !== undefined && credential.endMs > known.credential.endMs) {
      known.isRenewed = true;
      if (this.isListed(known)) return;
    }
    if (!isPast(credential.endMs - credential.warningMs)) return;
    const nowMs = this.clock.nowMs();
    // A connection that stays open does not undo a renewal. A later return of the old certificate does.
    const isRenewed = known?.isRenewed === true && this.isListed(known);
    const entry = { credential, seenAtMs: nowMs, isRenewed, logAtMs: known?.logAtMs ?? nowMs };
    if (known === undefined && !this.makeRoomFor(credential)) return;
    this.entries.set(credential.user, entry);
    if (nowMs < entry.logAtMs) return;
    entry.logAtMs = nowMs + LOG_REPEAT_MS;
    const { user, endingFirst } = credential;
    this.onEvent({
      kind: "clientCertificateEnds",
      user,
      isAuthority: endingFirst.ca,
      day: lastDay(endingFirst),
      daysLeft: daysLeft(endingFirst),
    });
  }

  /** Returns the users whose certificates expire first. */
  list(revoked: ReadonlySet<string> | undefined): ExpiringClient[] {
    for (const [user, { credential }] of this.entries) {
      const isRevoked = credential.serials.some((serial) => revoked?.has(serial));
      if (isRevoked || isPast(credential.endMs + credential.warningMs)) this.entries.delete(user);
    }
    return [...this.entries.values()]
      .filter((entry) => this.isListed(entry))
      .map(({ credential: { user, endMs } }) => ({ user, endMs }))
      .sort((a, b) => a.endMs - b.endMs)
      .slice(0, LISTED_MAX);
  }

  /** A renewal does not hide the old certificate while another program of the same user still has it in use. */
  private isListed({ isRenewed, seenAtMs }: Entry): boolean {
    return !isRenewed || this.clock.nowMs() - seenAtMs < CERTIFICATE_IN_USE_MS;
  }

  /** Forgets a less urgent user if the table is full. Returns false if there is none. */
  private makeRoomFor(credential: Credential): boolean {
    if (this.entries.size < USERS_MAX) return true;
    const dueMs = (entry: Entry): number =>
      entry.isRenewed ? Number.POSITIVE_INFINITY : entry.credential.endMs;
    const last = [...this.entries.values()].reduce((a, b) => (dueMs(b) > dueMs(a) ? b : a));
    return dueMs(last) > credential.endMs && this.entries.delete(last.credential.user);
  }

  private credentialOf(shown: X509Certificate, chain: PeerChain): Credential | undefined {
    const { serials, endingFirst } = chain;
    if (endingFirst === undefined) return undefined;
    let credential = this.credentials.get(chain);
    if (credential === undefined) {
      const user = userIn(shown, this.naming) || serialName(shown.serialNumber).slice(0, KV_USER_MAX);
      const warningMs = warningPeriodMs(endingFirst);
      credential = { user, serials, endingFirst, endMs: endMs(endingFirst), warningMs };
      this.credentials.set(chain, credential);
    }
    return credential;
  }
}
