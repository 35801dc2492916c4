import { decodeXdr, encodeXdr } from "../../xdr/index.ts";
import type { KeySpan } from "../arguments.ts";
import {
  KV_MAY_ADMINISTER,
  KV_MAY_WRITE,
  KV_RIGHTS_MAX,
  type KvChangeAccessArgs,
  type KvChangeAccessResult,
  type KvRight,
  KvStatus,
  kvAccessOkCodec,
} from "../gen/kv.ts";
import { refusal } from "../refusal.ts";

/** A caller's identity, as `user:NAME` and `group:NAME`. */
export type Names = ReadonlySet<string>;

/** All rights must fit into one checkpoint item (STORE_SESSION_STATE_MAX). */
const BYTES_MAX = 60_000;

const NOBODY_LEFT =
  "nobody could change rights any more: grant admin to a user or group first, or with the same call";

/** Who may do what. Replicated state, as the sessions are: it changes by entries of the log alone. */
export class Access {
  private rights: readonly KvRight[];
  private changes = 0;
  private isChanged = false;

  constructor(rights: readonly KvRight[] = []) {
    this.rights = rights;
  }

  /** Greater with each change; 0: there never was a right. */
  get version(): number {
    return this.changes;
  }

  get all(): readonly KvRight[] {
    return this.rights;
  }

  /** There are no rights, so everybody may do everything. */
  get isOpen(): boolean {
    return this.rights.length === 0;
  }

  change({ granted, revoked }: KvChangeAccessArgs): KvChangeAccessResult {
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
    if (
      next.length > KV_RIGHTS_MAX ||
      encodeXdr(kvAccessOkCodec, { rightsVersion: 0, rights: next }).length > BYTES_MAX
    )
      return refusal(
        KvStatus.KV_TOO_LARGE,
        "there are too many rights: give them to groups, and to longer spans",
      );
    if (!next.some((right) => isOfAdministrator(right, next)))
      return refusal(KvStatus.KV_INVALID, NOBODY_LEFT);
    this.rights = next;
    this.changes += 1;
    this.isChanged = true;
    return { status: KvStatus.KV_OK, rightsVersion: this.changes };
  }

  /**
   * Checks that the caller has a right for every key of a span.
   * @param needed  KV_MAY_READ or KV_MAY_WRITE
   * @returns the first part that is not allowed; undefined if all of it is
   */
  gapIn(span: KeySpan, needed: number, names: Names): KeySpan | undefined {
    const own = this.rights.filter(({ who }) => names.has(who));
    const denial = own.find((right) => right.denied && (right.may & needed) !== 0 && overlaps(right, span));
    if (denial !== undefined) return denial;
    const sufficient = this.mayAdminister(names) ? needed | KV_MAY_ADMINISTER : needed;
    const grants = own.filter(({ denied, may }) => !denied && (may & sufficient) !== 0);
    return uncovered(span, grants.sort(byStart));
  }

  /** Whether the caller's denials leave at least one key of the caller's grants writable. */
  mayWriteSomeKey(names: Names): boolean {
    const own = this.rights.filter(({ who }) => names.has(who));
    const sufficient = this.mayAdminister(names) ? KV_MAY_WRITE | KV_MAY_ADMINISTER : KV_MAY_WRITE;
    const denials = own.filter(({ denied, may }) => denied && (may & KV_MAY_WRITE) !== 0).sort(byStart);
    return own.some(
      (right) => !right.denied && (right.may & sufficient) !== 0 && uncovered(right, denials) !== undefined,
    );
  }

  mayAdminister(names: Names): boolean {
    const own = this.rights.filter(({ who, may }) => names.has(who) && (may & KV_MAY_ADMINISTER) !== 0);
    return own.length > 0 && own.every(({ denied }) => !denied);
  }

  /** Whether a checkpoint has to write it again. */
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
    this.changes = rightsVersion;
    this.rights = rights.map(owned);
  }
}

function nameOf({ who, denied, start, end }: KvRight): string {
  return JSON.stringify([who, denied, Buffer.from(start).toString("hex"), Buffer.from(end).toString("hex")]);
}

/** Copies the keys, which are views into a larger network buffer. */
function owned(right: KvRight): KvRight {
  return { ...right, start: Uint8Array.from(right.start), end: Uint8Array.from(right.end) };
}

/** It lets somebody administer, and no other right takes that back. */
function isOfAdministrator({ who, denied, may }: KvRight, all: readonly KvRight[]): boolean {
  const isDenied = all.some(
    (right) => right.who === who && right.denied && (right.may & KV_MAY_ADMINISTER) !== 0,
  );
  return !denied && (may & KV_MAY_ADMINISTER) !== 0 && !isDenied;
}

function byStart(a: KeySpan, b: KeySpan): number {
  return Buffer.compare(a.start, b.start);
}

/** The rest of `span` from its first key that is in none of `sorted`; undefined if they cover all of it. */
function uncovered(span: KeySpan, sorted: readonly KeySpan[]): KeySpan | undefined {
  // All keys before this one are covered.
  let { start } = span;
  for (const cover of sorted) {
    if (Buffer.compare(cover.start, start) > 0) break;
    if (cover.end.length === 0) return undefined;
    if (Buffer.compare(cover.end, start) > 0) start = cover.end;
  }
  const isCovered = span.end.length > 0 && Buffer.compare(start, span.end) >= 0;
  return isCovered ? undefined : { start, end: span.end };
}

function overlaps(a: KeySpan, b: KeySpan): boolean {
  const beginsBefore = (one: KeySpan, { end }: KeySpan): boolean =>
    end.length === 0 || Buffer.compare(one.start, end) < 0;
  return beginsBefore(a, b) && beginsBefore(b, a);
}
