/** KV_TXN as `idl/kv.x` describes it, without a thought of what it costs. */
import {
  KV_ITEM_MAX,
  KV_LOOKS_MAX,
  KV_OPS_MAX,
  KV_RANGE_MAX,
  KV_VALUE_MAX,
  type KvCheck,
  KvField,
  type KvOp,
  KvOpKind,
  type KvOpResult,
  KvRelation,
  KvStatus,
  type KvTxnArgs,
  type KvTxnResult,
} from "../../../../src/kv/gen/kv.ts";
import {
  bytes,
  leaseName,
  leasesHaveRoom,
  type Pair,
  Refused,
  type Sorted,
  type State,
  text,
  type Wish,
  within,
} from "./model-state.ts";

const { KV_INVALID, KV_TOO_LARGE } = KvStatus;
const { KV_EQUAL, KV_NOT_EQUAL, KV_LESS, KV_GREATER, KV_AT_MOST, KV_AT_LEAST } = KvRelation;
const COMPARED_BYTES = 16 << 20;
const PAIR_BYTES = 40;
/** Stands for the revision that the transaction makes. */
const COMING = -1;

/**
 * @param visibleUpTo  the latest revision that clients see, up to a number
 * @throws Refused
 */
export function transact(
  state: State,
  { branches }: KvTxnArgs,
  visibleUpTo: (revision: number) => number,
): { readonly result: KvTxnResult; readonly wishes: ReadonlyMap<string, Wish> } {
  const checks = new Checks(state, visibleUpTo);
  const failed: number[] = [];
  for (const [branch, { checks: all, ops }] of branches.entries()) {
    const first = all.findIndex((check) => !checks.holds(check));
    failed.push(first);
    if (first !== -1) continue;
    const operations = new Operations(state);
    const drafts = ops.map((op) => ({ pairs: [], more: false, number: 0, ...operations.run(op) }));
    const wishes = operations.wishes();
    const revision = state.revision + wishes.size;
    const known = (number: number): number => (number === COMING ? revision : number);
    const results = drafts.map(({ pairs, ...rest }) => ({
      ...rest,
      pairs: pairs.map((pair) => ({
        ...pair,
        createRevision: known(pair.createRevision),
        modRevision: known(pair.modRevision),
      })),
    }));
    return { result: { status: KvStatus.KV_OK, ok: { branch, revision, results } }, wishes };
  }
  return { result: { status: KvStatus.KV_CONFLICT, failed }, wishes: new Map() };
}

function refuseIf(isSo: boolean, status: KvStatus): void {
  if (isSo) throw new Refused(status);
}

function numberIn(pair: Pair | undefined): number {
  const digits = pair === undefined ? "0" : text(pair.value.subarray(0, 40));
  refuseIf(!/^-?\d{1,32}$/.test(digits) || !Number.isSafeInteger(Number(digits)), KV_INVALID);
  return Number(digits);
}

/** Whether `relation` holds, from the answers to "is it at least the number?" and "is it greater?". */
function relates(relation: KvRelation, isAtLeast: () => boolean, isGreater: () => boolean): boolean {
  if (relation === KV_EQUAL || relation === KV_NOT_EQUAL)
    return (isAtLeast() && !isGreater()) === (relation === KV_EQUAL);
  if (relation === KV_LESS || relation === KV_AT_LEAST) return isAtLeast() === (relation === KV_AT_LEAST);
  return isGreater() === (relation === KV_GREATER);
}

class Checks {
  private readonly state: State;
  private readonly visibleUpTo: (revision: number) => number;
  private readonly spans = new Map<string, { keys: number; changed: number; deleted: number }>();
  private looks = 0;
  private comparedBytes = 0;

  constructor(state: State, visibleUpTo: (revision: number) => number) {
    this.state = state;
    this.visibleUpTo = visibleUpTo;
  }

  holds(check: KvCheck): boolean {
    const { field, relation, number, value } = check;
    const pair = this.state.pairs.get(text(check.key));
    const by = (difference: number): boolean =>
      relates(
        relation,
        () => difference >= 0,
        () => difference > 0,
      );
    switch (field) {
      case KvField.KV_MOD_REVISION:
      case KvField.KV_CREATE_REVISION:
        if (pair === undefined) return relation !== KV_LESS && relation !== KV_AT_MOST && by(-number);
        return by((field === KvField.KV_MOD_REVISION ? pair.modRevision : pair.createRevision) - number);
      case KvField.KV_KEY_VERSION:
        return by((pair?.keyVersion ?? 0) - number);
      case KvField.KV_SPAN_COUNT:
        return by(this.spanOf(check).keys - number);
      case KvField.KV_SPAN_CHANGE:
        return relates(
          relation,
          () => this.hasChanged(check, number - 1),
          () => this.hasChanged(check, number),
        );
      case KvField.KV_KEY_LEASE:
        return (
          (pair !== undefined && (pair.lease?.slice(1) ?? "") === text(value)) === (relation === KV_EQUAL)
        );
      default:
        this.comparedBytes += pair?.value.length ?? 0;
        refuseIf(this.comparedBytes > COMPARED_BYTES, KV_TOO_LARGE);
        if (field === KvField.KV_NUMBER) return by(numberIn(pair) - number);
        return pair === undefined ? relation === KV_NOT_EQUAL : by(Buffer.compare(pair.value, value));
    }
  }

  private spanOf({ key, end }: KvCheck): { keys: number; changed: number; deleted: number } {
    const name = `${key.length} ${text(key)}${text(end)}`;
    if (!this.spans.has(name)) {
      const pairs = within(this.state.pairs, key, end);
      const changed = pairs.reduce((last, [, { modRevision }]) => Math.max(last, modRevision), 0);
      const deleted = within(this.state.deleted, key, end).reduce((last, [, at]) => Math.max(last, at), 0);
      this.spans.set(name, { keys: pairs.length, changed, deleted });
    }
    return this.spans.get(name)!;
  }

  private hasChanged(check: KvCheck, since: number): boolean {
    const { revision, oldest } = this.state;
    if (since < 0 || since >= revision) return since < 0;
    const { keys, changed, deleted } = this.spanOf(check);
    const isKnown = since >= oldest;
    this.looks += isKnown ? Math.min(keys, revision - this.visibleUpTo(since)) : keys;
    refuseIf(this.looks > KV_LOOKS_MAX, isKnown ? KV_TOO_LARGE : KvStatus.KV_COMPACTED);
    const isChanged = changed > since || deleted > Math.max(since, oldest);
    refuseIf(!isChanged && !isKnown, KvStatus.KV_COMPACTED);
    return isChanged;
  }
}

class Operations {
  private readonly state: State;
  /** As the operations see them by now. */
  private readonly pairs: Sorted<Pair>;
  private readonly wished = new Map<string, Wish>();
  private readonly readBytes = { get: 0, range: 0 };
  private numbered = 0;

  constructor(state: State) {
    this.state = state;
    this.pairs = state.pairs.clone();
  }

  run({ kind, key: keyBytes, end, value, number, lease: id }: KvOp): Partial<KvOpResult> {
    const key = text(keyBytes);
    const pair = this.pairs.get(key);
    const lease = id.some(Boolean) ? leaseName(id) : undefined;
    switch (kind) {
      case KvOpKind.KV_OP_PUT:
        this.set(key, value, lease);
        return {};
      case KvOpKind.KV_OP_PUT_KEEP_LEASE:
        this.set(key, value, pair?.lease);
        return {};
      case KvOpKind.KV_OP_PUT_NUMBERED: {
        const given = this.state.revision + ++this.numbered;
        const numbered = key + given.toString(16).padStart(16, "0");
        refuseIf(this.pairs.has(numbered), KV_INVALID);
        this.set(numbered, value, lease);
        return { number: given };
      }
      case KvOpKind.KV_OP_GET:
        refuseIf(pair !== undefined && !this.fits("get", pair), KV_TOO_LARGE);
        return { pairs: pair === undefined ? [] : [pair] };
      case KvOpKind.KV_OP_RANGE: {
        const limit = Math.min(number || KV_RANGE_MAX, KV_RANGE_MAX);
        const found = within(this.pairs, keyBytes, end, limit + 1).map(([, one]) => one);
        const pairs = found.slice(0, limit).filter((one) => this.fits("range", one));
        return { pairs, more: pairs.length < found.length };
      }
      case KvOpKind.KV_OP_DELETE:
        if (pair !== undefined) this.set(key, null, undefined);
        return { number: pair === undefined ? 0 : 1 };
      case KvOpKind.KV_OP_DELETE_SPAN:
        return this.deleteSpan(keyBytes, end, number, value.length > 0);
      default: {
        const sum = numberIn(pair) + number;
        refuseIf(!Number.isSafeInteger(sum), KV_INVALID);
        if (number !== 0) this.set(key, bytes(String(sum)), pair?.lease);
        return { number: sum };
      }
    }
  }

  /** What it all comes to. */
  wishes(): Map<string, Wish> {
    const { state } = this;
    const all = [...this.wished].filter(([key, { value }]) => value !== null || state.pairs.has(key));
    refuseIf(all.length < this.numbered, KV_INVALID);
    refuseIf(
      all.reduce((sum, [key, { value }]) => sum + key.length + (value?.length ?? 0), 0) > KV_ITEM_MAX,
      KV_TOO_LARGE,
    );
    refuseIf(
      all.some(([, { lease }]) => lease !== undefined && !state.leases.has(lease)),
      KvStatus.KV_GONE,
    );
    const wishes = new Map(all);
    refuseIf(!leasesHaveRoom(state, wishes), KV_TOO_LARGE);
    return wishes;
  }

  /** The first pair always fits, and none after one that does not. */
  private fits(room: "get" | "range", { key, value }: Pair): boolean {
    const isFirst = this.readBytes[room] === 0;
    this.readBytes[room] += key.length + value.length + PAIR_BYTES;
    return isFirst || this.readBytes[room] <= KV_VALUE_MAX;
  }

  private deleteSpan(
    start: Uint8Array,
    end: Uint8Array,
    most: number,
    sparesLocks: boolean,
  ): Partial<KvOpResult> {
    const limit = Math.min(most || KV_OPS_MAX, KV_OPS_MAX);
    const found = within(this.pairs, start, end, sparesLocks ? undefined : limit + 1).filter(
      ([key]) => !(sparesLocks && this.state.pairs.get(key)?.lease?.startsWith("p")),
    );
    refuseIf(most === 0 && found.length > limit, KV_TOO_LARGE);
    let keyBytes = 0;
    let number = 0;
    for (const [key] of found.slice(0, limit)) {
      keyBytes += key.length;
      if (most !== 0 && keyBytes > KV_ITEM_MAX) break;
      this.set(key, null, undefined);
      number += 1;
    }
    return { number, more: number < found.length };
  }

  private set(key: string, value: Uint8Array | null, lease: string | undefined): void {
    refuseIf(this.wished.set(key, { value, lease }).size > KV_OPS_MAX, KV_TOO_LARGE);
    const { createRevision = COMING, keyVersion = 0 } = this.state.pairs.get(key) ?? {};
    if (value === null) this.pairs.delete(key);
    else
      this.pairs.set(key, {
        key: bytes(key),
        value,
        createRevision,
        modRevision: COMING,
        keyVersion: keyVersion + 1,
        lease,
      });
  }
}
