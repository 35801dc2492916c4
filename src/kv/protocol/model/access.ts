import { crc32 } from "node:zlib";
import { decodeXdr, encodeXdr } from "../../../xdr/index.ts";
import {
  KV_MAY_ADMINISTER,
  KV_RIGHTS_MAX,
  KV_WHO_MAX,
  type KvChangeAccessArgs,
  type KvChangeAccessResult,
  type KvIdentityOk,
  type KvRight,
  KvStatus,
  type KvWhoamiOk,
  kvAccessOkCodec,
} from "../../gen/kv.ts";
import { isRevocation, type KeySpan } from "../arguments.ts";
import { refusal } from "../refusal.ts";
import type { ResourceUse } from "../resources.ts";
import { isForUri, isRule, isUriUsers } from "../uri-users.ts";
import { Allowance } from "./allowance.ts";
import { carryOut, type Decision, Effect } from "./decision.ts";

/** A caller's identity, as `user:NAME` and `group:NAME`. */
export interface Names extends ReadonlySet<string> {
  /** The common names of a caller whose user is a URI, as `user:NAME`. Their denials apply, but their grants do not. */
  readonly commonNames?: readonly string[];
}

/** The size limit for all encoded permissions, which must fit into one checkpoint item (STORE_ITEM_STATE_MAX). */
const BYTES_MAX = 60_000;

export const RIGHTS_CHANGED = "rights were changed while the call was under way; make it again";

// Sessions store this message, so it must never be reworded (see `frozen-texts.ts`).
const NOBODY_LEFT =
  "nobody could change rights any more: grant admin to a user or group first, or with the same call";
const URI_RULES_LEFT =
  "a common name could then use the permissions of a URI: revoke those permissions first; before you revoke a denial, repeat it for the certificate's common name, or for its group if it has none";

/** An engine's result for KV_IDENTITY. The front replaces it if the caller has a certificate. */
export function anonymousIdentity({ hasUriUsers }: Access): KvIdentityOk {
  return { user: "", hasCertificate: false, reason: "there is no certificate", uriUsers: hasUriUsers };
}

/** The permissions of all users and groups. This is replicated state, which only log entries change. */
export class Access {
  private rights: readonly KvRight[];
  /**
   * The revoked certificates among `rights`, as `cert:SERIAL`.
   *
   * A revocation names the serial number, because the holder of an ECDSA certificate can change its fingerprint without
   * invalidating it.
   */
  private revocations: Names;
  private hasRules: boolean;
  private namesByUri: boolean;
  private changes = 0;
  private isChanged = false;
  private checksum = 0;
  /** Caches each caller's effective permissions, because a call may check thousands of spans against 1,000 rights. */
  private allowances = new WeakMap<Names, Allowance>();

  constructor(rights: readonly KvRight[] = []) {
    this.rights = rights;
    this.revocations = revocationsIn(rights);
    this.hasRules = rights.some(isRule);
    this.namesByUri = rights.some(isUriUsers);
  }

  /** The number of changes to the permissions, or 0 if none was ever made. */
  get version(): number {
    return this.changes;
  }

  /** A checksum of all permissions and their version. */
  get hash(): number {
    return this.checksum;
  }

  get all(): readonly KvRight[] {
    return this.rights;
  }

  /** True if no permissions are defined, so that every caller has full access. */
  get isOpen(): boolean {
    return !this.hasRules;
  }

  /** Whether the URI in a certificate names its user. */
  get hasUriUsers(): boolean {
    return this.namesByUri;
  }

  /** The certificates that are revoked, as `cert:SERIAL`. */
  get revoked(): Names {
    return this.revocations;
  }

  get use(): ResourceUse {
    return { used: this.rights.length, limit: KV_RIGHTS_MAX };
  }

  get memoryUse(): ResourceUse {
    return { used: encodedBytes(this.rights), limit: BYTES_MAX };
  }

  change(args: KvChangeAccessArgs): KvChangeAccessResult {
    return carryOut(this.decide(args));
  }

  decide({ granted, revoked }: KvChangeAccessArgs): Decision<KvChangeAccessResult> {
    const rights = new Map(this.rights.map((right) => [nameOf(right), right]));
    for (const right of revoked) {
      const name = nameOf(right);
      const may = (rights.get(name)?.may ?? 0) & ~right.may;
      if (may === 0) rights.delete(name);
      else rights.set(name, { ...rights.get(name)!, may });
    }
    for (const right of granted) {
      const name = nameOf(right);
      rights.set(name, owned({ ...right, may: right.may | (rights.get(name)?.may ?? 0) }));
    }
    const next = [...rights.values()];
    if (next.length > KV_RIGHTS_MAX || encodedBytes(next) > BYTES_MAX)
      return refusal(
        KvStatus.KV_TOO_LARGE,
        "there are too many rights: give them to groups, and to longer spans",
      );
    const changed = [...granted, ...revoked];
    const leavesRules = changed.length > 0 && !changed.some(isRule);
    if (!leavesRules && !hasAdministrator(next)) return refusal(KvStatus.KV_INVALID, NOBODY_LEFT);
    if (this.namesByUri && !next.some(isUriUsers) && next.some(isForUri))
      return refusal(KvStatus.KV_INVALID, URI_RULES_LEFT);
    return new Effect({ status: KvStatus.KV_OK, rightsVersion: this.changes + 1 }, () => {
      this.set(this.changes + 1, next);
      this.isChanged = true;
    });
  }

  /** Returns the permissions that a change would lead to, or undefined if the change would be refused. */
  after(args: KvChangeAccessArgs): Access | undefined {
    const next = new Access(this.rights);
    return next.change(args).status === KvStatus.KV_OK ? next : undefined;
  }

  /**
   * Whether the caller is the only administrator, but is denied through one of its groups or its common name.
   * `decide` cannot detect this, because the log does not record who is in a group.
   */
  locksOutLastAdministrator(caller: Names): boolean {
    if (this.isOpen || this.mayAdminister(caller)) return false;
    return !hasAdministrator(this.rights.filter(({ who }) => !(who.startsWith("user:") && caller.has(who))));
  }

  /**
   * Checks that the caller has a right for every key of a span.
   * @param needed  KV_MAY_READ or KV_MAY_WRITE
   * @returns the first part that is not allowed; undefined if all of it is
   */
  gapIn(span: KeySpan, needed: number, names: Names): KeySpan | undefined {
    return this.allowanceOf(names).gapIn(span, needed);
  }

  /** Returns the parts of a span that the caller may read, in order. */
  readableParts(span: KeySpan, names: Names): KeySpan[] {
    return this.allowanceOf(names).readableParts(span);
  }

  /** Whether the caller's denials leave at least one key of the caller's grants writable. */
  mayWriteSomeKey(names: Names): boolean {
    return this.allowanceOf(names).mayWriteSomeKey;
  }

  mayAdminister(names: Names): boolean {
    return this.allowanceOf(names).mayAdminister;
  }

  /** Returns a caller's names and permissions for KV_WHOAMI. Names longer than KV_WHO_MAX are omitted. */
  of(names: Names): KvWhoamiOk {
    return {
      names: [...names].filter((name) => Buffer.byteLength(name) <= KV_WHO_MAX).slice(0, KV_RIGHTS_MAX),
      unrestricted: this.isOpen,
      rights: this.rightsOf(names),
    };
  }

  /** Returns and clears the dirty flag, which means that the next checkpoint must save the permissions. */
  takeChanged(): boolean {
    const { isChanged } = this;
    this.isChanged = false;
    return isChanged;
  }

  save(): Uint8Array {
    return encodeXdr(kvAccessOkCodec, { rightsVersion: this.changes, rights: this.rights });
  }

  restore(saved: Uint8Array): void {
    const { rightsVersion, rights } = decodeXdr(kvAccessOkCodec, saved);
    this.set(rightsVersion, rights.map(owned));
  }

  private set(version: number, rights: readonly KvRight[]): void {
    this.changes = version;
    this.rights = rights;
    this.revocations = revocationsIn(rights);
    this.hasRules = rights.some(isRule);
    this.namesByUri = rights.some(isUriUsers);
    this.checksum = crc32(this.save());
    this.allowances = new WeakMap();
  }

  private allowanceOf(names: Names): Allowance {
    const allowance = this.allowances.get(names) ?? new Allowance(this.rightsOf(names));
    this.allowances.set(names, allowance);
    return allowance;
  }

  private rightsOf(names: Names): KvRight[] {
    return this.rights.filter(
      ({ who, denied }) => names.has(who) || (denied && names.commonNames?.includes(who)),
    );
  }
}

/** Returns the names of a caller whose user is a URI, and whose certificate has these common names. */
export function withCommonNames(names: Iterable<string>, commonNames: readonly string[]): Names {
  return Object.assign(new Set(names), { commonNames: commonNames.map((name) => `user:${name}`) });
}

function revocationsIn(rights: readonly KvRight[]): Names {
  return new Set(rights.filter(isRevocation).map(({ who }) => who));
}

function nameOf({ who, denied, start, end }: KvRight): string {
  return JSON.stringify([who, denied, Buffer.from(start).toString("hex"), Buffer.from(end).toString("hex")]);
}

/** Copies the keys, which are views into a larger network buffer. */
function owned(right: KvRight): KvRight {
  return { ...right, start: Uint8Array.from(right.start), end: Uint8Array.from(right.end) };
}

/** Whether some user or group is granted `admin` without also being denied it. */
function hasAdministrator(rights: readonly KvRight[]): boolean {
  const adminRights = rights.filter(({ may }) => (may & KV_MAY_ADMINISTER) !== 0);
  const excluded = new Set(adminRights.filter(({ denied }) => denied).map(({ who }) => who));
  return adminRights.some(({ who }) => !excluded.has(who));
}

function encodedBytes(rights: readonly KvRight[]): number {
  return encodeXdr(kvAccessOkCodec, { rightsVersion: 0, rights }).length;
}
