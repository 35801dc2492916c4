/** What the writes of `idl/kv.x` mean, in the plainest way, with all of the past kept. */

import {
  KV_MAY_ADMINISTER,
  KV_OPS_MAX,
  KV_RIGHTS_MAX,
  KV_SESSION_MIN_MS,
  type KvCondition,
  type KvLockResult,
  KvOpKind,
  type KvRight,
  KvStatus,
  kvAccessOkCodec,
} from "../../../../src/kv/gen/kv.ts";
import { StoreLeaseKind } from "../../../../src/kv/gen/store.ts";
import type { Command } from "../../../../src/kv/native/state/command.ts";
import type { WriteResult } from "../../../../src/kv/native/state/writes.ts";
import { OWN_QUEUE_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";
import type { ArgsOf, WriteName } from "../../../../src/kv/protocol/procedures.ts";
import { encodeXdr } from "../../../../src/xdr/index.ts";
import { ModelStamps } from "./model-stamps.ts";
import {
  bytes,
  change,
  copyOf,
  type Event,
  emptyState,
  isLockEntry,
  leaseName,
  type Pair,
  Refused,
  type Sorted,
  type State,
  text,
  type Wish,
  within,
} from "./model-state.ts";
import { transact } from "./model-transaction.ts";

const { KV_OK, KV_CONFLICT, KV_INVALID, KV_TOO_LARGE } = KvStatus;
const RIGHTS_BYTES = 60_000;
const TICKET_DIGITS = 16;

const refused = (status: KvStatus): WriteResult => ({ status, message: "" }) as WriteResult;

/** What the servers made of a write. When a session that was idle for long is forgotten is their choice. */
export interface Observed {
  readonly result: WriteResult;
  readonly wasCarriedOut: boolean;
}

export class Model {
  /** After each entry of the log. */
  readonly states: State[] = [emptyState()];
  readonly events: Event[] = [];
  readonly stamps: ModelStamps = new ModelStamps();
  /** The revisions that clients see, with their pairs. */
  private readonly revisions: { readonly revision: number; readonly pairs: Sorted<Pair> }[] = [emptyState()];
  private readonly sessions = new Map<
    string,
    { sequence: number; usedMs: number; call: Buffer; result: WriteResult }
  >();
  private state = emptyState();
  private nowMs = 0;
  private level = 0;

  /** The latest revision that clients see, up to a number, with its pairs. */
  upTo(number: number): { readonly revision: number; readonly pairs: Sorted<Pair> } {
    return this.revisions.findLast(({ revision }) => revision <= number)!;
  }

  /** Follows an entry that is no write. Only such an entry can raise the feature level. */
  pass(level: number): void {
    this.level = level;
    this.states.push(this.states.at(-1)!);
  }

  /** Returns the result; undefined: any will do, since a sequence is used for another call. */
  apply(command: Command, argBytes: Uint8Array, observed: Observed): WriteResult | undefined {
    this.nowMs = Math.max(this.nowMs, command.logTimeMs);
    this.state = copyOf(this.states.at(-1)!);
    this.states.push(this.state);
    const { name, args, rightsVersion } = command;
    if (rightsVersion < this.state.rightsVersion) return refused(KvStatus.KV_UNAVAILABLE);
    if (!("session" in args) || !args.session.some(Boolean)) return this.write(name, args);
    const { sequence } = args;
    const id = text(args.session);
    const call = Buffer.concat([bytes(name), argBytes]);
    const { status } = observed.result;
    const seemsNew = observed.wasCarriedOut
      ? sequence === 1
      : status === KvStatus.KV_SESSION_EXPIRED || status === KvStatus.KV_BUSY;
    if (seemsNew && this.nowMs - (this.sessions.get(id)?.usedMs ?? 0) >= KV_SESSION_MIN_MS)
      this.sessions.delete(id);
    const last = this.sessions.get(id);
    if (last === undefined && sequence !== 1) return refused(KvStatus.KV_SESSION_EXPIRED);
    if (last !== undefined && sequence < last.sequence) return refused(KvStatus.KV_SEQUENCE_OLD);
    if (sequence === last?.sequence) {
      const first = call.equals(last.call) ? last.result : undefined;
      const known = (first ?? observed.result) as KvLockResult;
      const isOfPlace = (name === "lock" || name === "lockWithLimit") && known.status === KV_OK;
      return isOfPlace ? this.write("lockWait", { place: known.ok.place, waitMs: 0 }) : first;
    }
    const result = this.write(name, args);
    this.sessions.set(id, { sequence, usedMs: this.nowMs, call, result });
    return result;
  }

  private write(name: WriteName, args: ArgsOf<WriteName>): WriteResult {
    try {
      return (this.writes[name] as (given: typeof args) => WriteResult)(args);
    } catch (error) {
      if (error instanceof Refused) return refused(error.status);
      throw error;
    }
  }

  /** A write that is added to the program does not compile without its meaning here. */
  private readonly writes: { readonly [N in WriteName]: (args: ArgsOf<N>) => WriteResult } = {
    put: ({ key, value, condition }) => this.changePair(text(key), value, condition),
    putSeries: ({ key, lease, values }) => {
      const { modRevision = 0, keyVersion = 0 } = this.state.pairs.get(text(key)) ?? {};
      const ok = { revision: this.state.revision + 1, prevRevision: modRevision, keyVersion: keyVersion + 1 };
      for (const value of values) {
        const ops = [{ kind: KvOpKind.KV_OP_PUT, key, end: bytes(""), value, number: 0, lease }];
        this.writes.txn({ session: new Uint8Array(8), sequence: 0, branches: [{ checks: [], ops }] });
      }
      return { status: KV_OK, ok };
    },
    delete: ({ key, condition }) => this.changePair(text(key), null, condition),
    txn: (args) => {
      const { result, wishes } = transact(this.state, args, (number) => this.upTo(number).revision);
      this.change(wishes);
      return result;
    },
    compact: ({ revision }) => {
      const { state } = this;
      if (revision > state.revision) return refused(KvStatus.KV_FUTURE_REVISION);
      const oldest = Math.max(1, state.oldest, this.upTo(revision).revision);
      if (oldest > 1) state.oldest = oldest;
      return { status: KV_OK, ok: { oldest } };
    },
    changeSettings: ({ changes }) => {
      this.state.settings = new Map([
        ...this.state.settings,
        ...changes.map(({ name, limit }) => [name, limit] as const),
      ]);
      return { status: KV_OK };
    },
    changeAccess: ({ granted, revoked }) => this.changeRights(granted, revoked),
    createSecret: () =>
      this.state.rights.every(({ who }) => who.startsWith("cert:"))
        ? refused(KvStatus.KV_INVALID)
        : { status: KV_OK },
    leaseGrant: ({ lease, ttlMs, endsWithKeys }) => {
      const { leases } = this.state;
      const kind = leases.get(leaseName(lease))?.kind ?? (Number(endsWithKeys) as StoreLeaseKind);
      leases.set(leaseName(lease), { kind, ttlMs, deadlineMs: this.nowMs + ttlMs });
      return { status: KV_OK };
    },
    leaseRenew: ({ leases }) => ({
      status: KV_OK,
      ok: { ttlMs: leases.map((id) => this.renew(leaseName(id))) },
    }),
    leaseRevoke: ({ leases, onlyLate }) => this.revoke(leases, onlyLate),
    lock: (args) => this.writes.lockWithLimit({ ...args, limit: 1 }),
    lockWithLimit: ({ name, value, ttlMs, onlyIfFree, limit }) => {
      const { state } = this;
      const placeLength = name.length + 1 + TICKET_DIGITS;
      const queue = this.queueIn(`${text(name)}/00`, `${text(name)}/01`, placeLength);
      const [first] = queue;
      if (first !== undefined && !isEntry(first, placeLength)) return refused(KV_INVALID);
      if (onlyIfFree && first !== undefined && limitOf(first[1].lease!) !== limit) return refused(KV_INVALID);
      if (onlyIfFree && !hasRoom(queue, placeLength, limit)) return refused(KV_CONFLICT);
      const ticket = hexOf(BigInt(state.revision + 1));
      const place = this.freePlace(text(name), queue.at(-1)?.[0] ?? "");
      if (place === undefined) return refused(KV_INVALID);
      const lease = leaseName(Buffer.from(ticket, "hex").fill(limit - 1, 0, 1), true);
      state.leases.set(lease, { kind: StoreLeaseKind.STORE_PLACE, ttlMs, deadlineMs: 0 });
      this.change(new Map([[place, { value, lease }]]));
      return this.writes.lockWait({ place: bytes(place), waitMs: 0 });
    },
    lockWait: ({ place }) => {
      const { pairs, revision } = this.state;
      const lease = pairs.get(text(place))?.lease;
      if (!lease?.startsWith("p")) return refused(KvStatus.KV_GONE);
      const lowest = text(place).slice(0, -TICKET_DIGITS) + "0".repeat(TICKET_DIGITS - 1);
      const ahead = this.queueIn(lowest, text(place), place.length);
      const limit = limitOf(lease);
      const behind = limit === 1 ? (ahead.at(-1)?.[0] ?? "") : "";
      const ticket = Number(BigInt.asUintN(56, bytes(lease).readBigUInt64BE(1)));
      return {
        status: KV_OK,
        ok: {
          place,
          ticket,
          held: hasRoom(ahead, place.length, limit),
          validMs: this.renew(lease),
          behind: bytes(behind),
          revision,
        },
      };
    },
  };

  /** The part of a lock's queue in a key range. Below level 17, that is every key of the range. */
  private queueIn(start: string, end: string, placeLength: number): [string, Pair][] {
    const keys = within(this.state.pairs, bytes(start), bytes(end));
    return this.level < OWN_QUEUE_LEVEL ? keys : keys.filter((key) => isEntry(key, placeLength));
  }

  /** The key of a new entry. From level 17 on, it is the first free one that has the ticket and follows the last entry. */
  private freePlace(name: string, last: string): string | undefined {
    const { pairs, revision } = this.state;
    const places = Array.from(
      { length: 8 },
      (_, at) => `${name}/${hexOf(BigInt(at) * 2n ** 53n + BigInt(revision + 1))}`,
    );
    return this.level < OWN_QUEUE_LEVEL
      ? places[0]
      : places.find((place) => place > last && !pairs.has(place));
  }

  private change(wishes: ReadonlyMap<string, Wish>): void {
    if (wishes.size === 0) return;
    this.events.push(...change(this.state, wishes));
    this.revisions.push({ revision: this.state.revision, pairs: this.state.pairs.clone() });
  }

  private changePair(key: string, value: Uint8Array | null, condition: KvCondition): WriteResult {
    const { modRevision = 0, keyVersion = 0 } = this.state.pairs.get(key) ?? {};
    if ("modRevision" in condition && condition.modRevision !== modRevision)
      return { status: KV_CONFLICT, modRevision };
    if (value === null && modRevision === 0) return refused(KvStatus.KV_NOT_FOUND);
    this.change(new Map([[key, { value, lease: undefined }]]));
    return {
      status: KV_OK,
      ok: { revision: this.state.revision, prevRevision: modRevision, keyVersion: keyVersion + 1 },
    };
  }

  /** Returns its time to live; 0: there is no such lease. */
  private renew(name: string): number {
    const lease = this.state.leases.get(name);
    if (lease !== undefined) this.state.leases.set(name, { ...lease, deadlineMs: this.nowMs + lease.ttlMs });
    return lease?.ttlMs ?? 0;
  }

  private revoke(ids: readonly Uint8Array[], onlyLate: boolean): WriteResult {
    const { leases, pairs } = this.state;
    const named = ids.flatMap((id) => (onlyLate ? [leaseName(id), leaseName(id, true)] : [leaseName(id)]));
    const ends = (name: string): boolean =>
      leases.has(name) && (!onlyLate || leases.get(name)!.deadlineMs <= this.nowMs);
    const ending = new Map(named.filter(ends).map((name) => [name, new Map<string, Wish>()]));
    // In the order in which they were last changed.
    const bound = this.events.filter(
      ({ key, pair }) => ending.has(pair?.lease ?? "") && pairs.get(key) === pair,
    );
    const isAlone = ending.size === 1 || ids.length === 1;
    if (bound.length > KV_OPS_MAX && !isAlone) return refused(KV_TOO_LARGE);
    for (const { key, pair } of bound) ending.get(pair!.lease!)!.set(key, { value: null, lease: undefined });
    for (const [name, wishes] of ending) {
      leases.delete(name);
      this.change(wishes);
    }
    return { status: KV_OK, ok: { ended: ending.size, deleted: bound.length } };
  }

  private changeRights(granted: readonly KvRight[], revoked: readonly KvRight[]): WriteResult {
    const nameOf = ({ who, denied, start, end }: KvRight): string =>
      JSON.stringify([who, denied, text(start), text(end)]);
    const named = new Map(this.state.rights.map((right) => [nameOf(right), right]));
    const set = (right: KvRight, may: (had: number) => number): void => {
      const now = may(named.get(nameOf(right))?.may ?? 0);
      if (now === 0) named.delete(nameOf(right));
      else named.set(nameOf(right), { ...right, may: now });
    };
    for (const right of revoked) set(right, (had) => had & ~right.may);
    for (const right of granted) set(right, (had) => had | right.may);
    const rights = [...named.values()];
    if (
      rights.length > KV_RIGHTS_MAX ||
      encodeXdr(kvAccessOkCodec, { rightsVersion: 0, rights }).length > RIGHTS_BYTES
    )
      return refused(KV_TOO_LARGE);
    const admins = rights.filter(({ may }) => (may & KV_MAY_ADMINISTER) !== 0);
    if (admins.every(({ who }) => admins.some((other) => other.who === who && other.denied)))
      return refused(KV_INVALID);
    this.state.rights = rights;
    return { status: KV_OK, rightsVersion: ++this.state.rightsVersion };
  }
}

function hexOf(number: bigint): string {
  return number.toString(16).padStart(TICKET_DIGITS, "0");
}

/** Whether a key in the range of a lock's queue is one of its entries, whose keys have `placeLength` bytes. */
function isEntry([key, pair]: readonly [string, Pair], placeLength: number): boolean {
  return key.length === placeLength && isLockEntry(pair);
}

/** Whether an entry holds its lock behind these keys. */
function hasRoom(ahead: readonly [string, Pair][], placeLength: number, limit: number): boolean {
  const entries = ahead.filter((key) => isEntry(key, placeLength));
  return ahead.length < limit && entries.every(([, { lease }]) => ahead.length < limitOf(lease!));
}

/** Returns the limit of a lock from the name of an entry's lease, whose id begins with the limit minus 1. */
function limitOf(lease: string): number {
  return lease.charCodeAt(1) + 1;
}
