/**
 * Draws calls that are legal but extreme, from the types and limits of `idl/kv.x`: so also those of procedures that are
 * added later. Names of types and fields only say from which pool a value comes, so that calls meet each other.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  KV_KEY_MAX,
  KV_LEASE_MAX_MS,
  KV_LEASE_MIN_MS,
  KV_MARK_LOCKS,
  KV_MAY_ADMINISTER,
  KV_ONLY_LOCKS,
  KV_QUOTA_BYTES,
  KV_SESSION_MIN_MS,
  KV_SPARE_LOCKS,
  KV_VALUE_MAX,
  KV_WITHOUT_LOCKS,
  type KvCheck,
  KvField,
  type KvOp,
  KvOpKind,
  type KvRight,
  type KvSetting,
} from "../../../../src/kv/gen/kv.ts";
import { endOfPrefix } from "../../../../src/kv/protocol/key-prefix.ts";
import { type KvName, PROCEDURES } from "../../../../src/kv/protocol/procedures.ts";
import { CHECK_MEMBERS, OPERATION_MEMBERS } from "../../../../src/kv/protocol/transaction.ts";
import { Names } from "../../../../src/rpcgen/emit/names.ts";
import type { FieldModel, ProgramModel, Type, UnionModel } from "../../../../src/rpcgen/resolve/model.ts";
import { type Codec, encodeXdr } from "../../../../src/xdr/index.ts";
import { modelOf } from "../../../rpcgen/support.ts";
import { ROOT } from "../../../support/child-programs.ts";
import type { Dice } from "../dice.ts";
import type { State } from "./model-state.ts";
import { bytes, text } from "./model-state.ts";

const IDL = modelOf(readFileSync(join(ROOT, "idl", "kv.x"), "utf8"));
const NAMES = new Names(IDL);
const { procedures: DECLARED } = (IDL.definitions.find(({ kind }) => kind === "program") as ProgramModel)
  .versions[0]!;

export type Fields = Record<string, unknown>;

const NONE = Buffer.alloc(0);
/** What a lock adds to its name, and so the most that is added to a stem. */
const TAIL_BYTES = 17;
const STEMS = [
  "a",
  "jobs",
  "\0".repeat(100),
  "\xff".repeat(3),
  '"\\\n\x80\xe2\x82',
  "k".repeat(KV_KEY_MAX - TAIL_BYTES),
  "\x01".repeat(KV_KEY_MAX - TAIL_BYTES),
];
const TAILS = ["", "", "", "/", "/0", "/00", "/00x", "/1", "/a/b", "\0", "\xff", ".".repeat(TAIL_BYTES)];
const NUMBERS = [0, 0, 1, 1, 2, 3, 4, 8, 9, 12, 47, 1000];

/**
 * What one run is about. It knows only some of all that there is, and so meets those again and again: a run with a
 * bit of everything seldom has much of anything.
 */
export class Taste {
  /** The largest call for which the log has room. */
  readonly callBytes: number;
  private readonly dice: Dice;
  private readonly tastes = new Map<string, readonly number[]>();

  /** It wants all limits at once. */
  private readonly isGreedy: boolean;

  constructor(dice: Dice, callBytes: number) {
    this.callBytes = callBytes;
    this.dice = dice;
    this.isGreedy = callBytes > KV_VALUE_MAX && dice.oneIn(2);
  }

  /** As `pick`, of options that grow. */
  amount<T>(what: string, options: readonly T[], dice: Dice): T {
    return this.isGreedy && !dice.oneIn(4) ? options.at(-1)! : this.pick(what, options, dice);
  }

  /** One of the options, by weights that this run has drawn for `what`. */
  pick<T>(what: string, options: readonly T[], dice: Dice): T {
    if (!this.tastes.has(what)) {
      const weights = options.map(() => this.dice.pick([0, 0, 1, 1, 8]));
      weights[this.dice.between(0, options.length - 1)]! += 2;
      this.tastes.set(what, weights);
    }
    return options[Number(dice.weigh({ ...this.tastes.get(what)! } as unknown as Record<string, number>))]!;
  }
}

/** The calls of one client. */
export class CallDrawer {
  protected readonly dice: Dice;
  private readonly taste: Taste;
  private readonly state: () => State;
  /** The stem of the key that was drawn last, and that key. */
  private stem = "a";
  private key = "a";
  /** Makes the keys of a long array differ. */
  private counted = 0;
  /** How many long ones the call has. */
  private arrays = 0;
  private procedure: KvName = "null";

  /** @param state  as it is now, roughly */
  constructor(dice: Dice, taste: Taste, state: () => State) {
    this.dice = dice;
    this.taste = taste;
    this.state = state;
  }

  /** Most are writes, which give the reads something to find. */
  name(): KvName {
    // Only servers create the secret. A seed with long series takes minutes, so `../write-order.ts` makes those calls.
    const all = (Object.keys(PROCEDURES) as KvName[]).filter(
      (name) => name !== "createSecret" && name !== "putSeries",
    );
    const writes = all.filter((name) => PROCEDURES[name].route === "log");
    const kind = this.dice.weigh({ any: 1, read: 2, write: 4, basic: 4 });
    if (kind === "any") return this.dice.pick(all);
    if (kind === "read")
      return this.dice.pick([
        "get",
        "range",
        "list",
        "listData",
        "entries",
        "watch",
        "watch",
        "log",
        "stamps",
      ] as const);
    return kind === "write"
      ? this.of("write", writes)
      : this.of("basic", ["txn", "txn", "txn", "put", "leaseGrant", "lock"] as const);
  }

  args(name: KvName): unknown {
    const { args } = DECLARED.find(({ number }) => number === PROCEDURES[name].call.proc)!;
    this.procedure = name;
    for (;;) {
      this.arrays = 0;
      const drawn = args[0] && this.value(args[0], name);
      if (this.fits(name, drawn)) return drawn;
    }
  }

  /** The arguments that were drawn last have a long array. */
  get wasLong(): boolean {
    return this.arrays > 0;
  }

  private fits(name: KvName, args: unknown): boolean {
    return encodeXdr(PROCEDURES[name].call.args as Codec<unknown>, args).length <= this.taste.callBytes;
  }

  /** The same call, with the next keys in its long arrays. */
  more(name: KvName, args: unknown): unknown {
    const next = this.continued(args);
    return this.fits(name, next) ? next : args;
  }

  private continued(args: unknown): unknown {
    if (Array.isArray(args))
      return args.map((one) => (args.length > 16 ? this.varied(one) : this.continued(one)));
    if (typeof args !== "object" || args === null || args instanceof Uint8Array) return args;
    return Object.fromEntries(Object.entries(args).map(([name, value]) => [name, this.continued(value)]));
  }

  private of<T>(what: string, options: readonly T[]): T {
    return this.taste.pick(what, options, this.dice);
  }

  private amount<T>(what: string, options: readonly T[]): T {
    return this.taste.amount(what, options, this.dice);
  }

  protected value(type: Type, field: string): unknown {
    const { dice } = this;
    switch (type.kind) {
      case "typedef":
        if (type.name === "kv_key") return bytes(this.keyFor(field));
        if (type.name === "kv_lease") return this.lease();
        return type.name === "kv_revision" ? this.revision() : this.value(type.target, field);
      case "struct":
        return this.legal(type.name, this.fields(type.fields));
      case "union":
        return this.union(type);
      case "enum": {
        const members = type.members.filter(({ name }) => !name.endsWith("_NONE"));
        return (dice.oneIn(3) ? members[0]! : this.of(type.name, members)).value;
      }
      case "bool":
        return this.of(field, [false, false, true]);
      case "optional":
        return dice.oneIn(2) ? null : this.value(type.element, field);
      case "fixed opaque":
        return Buffer.alloc(type.bound!.value, dice.between(0, 255));
      case "variable opaque": {
        const most = type.bound!.value;
        if (dice.oneIn(25))
          return Buffer.alloc(this.amount("large", [100, 5000, most >> 1, most]), dice.between(0, 255));
        return bytes(this.of("value", ["", "1", "-7", "41", String(Number.MAX_SAFE_INTEGER), "v", "\0\xff"]));
      }
      case "string":
        return (
          (field === "who" ? dice.pick(["user:", "group:"]) : "") +
          dice.pick(["", "a", "\u00e9\n\0", "\udcff"]).repeat(dice.pick([1, (type.bound!.value - 6) >> 2]))
        );
      case "fixed array":
      case "variable array":
        return this.array(type.element, type.bound!.value, field, type.kind === "fixed array");
      case "void":
      case "external":
        return undefined;
      default:
        return this.number(type.kind, field);
    }
  }

  private fields(fields: readonly FieldModel[]): Fields {
    return Object.fromEntries(
      fields.map((field) => [NAMES.field(field), this.value(field.type, field.name)]),
    );
  }

  private union({ name, arms, discriminant }: UnionModel): Fields {
    const { labels, field } = this.dice.oneIn(2) ? arms[0]! : this.of(name, arms);
    return {
      [NAMES.field(discriminant)]: labels[0]!.value,
      ...this.fields(field === undefined ? [] : [field]),
    };
  }

  /** Empty, a few, or as many as may be: all the same, or the same but for their keys. */
  private array(element: Type, most: number, field: string, isFixed: boolean): unknown[] {
    const { dice } = this;
    const isLong =
      most > 16 &&
      this.arrays === 0 &&
      this.amount(`long ${field}`, [false, false, false, true]) &&
      dice.oneIn(2);
    if (!isLong) {
      const few =
        field === "branches"
          ? dice.pick([1, 1, 1, 2, most])
          : this.of(`few ${field}`, field === "checks" ? [0, 0, 0, 1, 2, 5] : [0, 1, 2, 2, 5]);
      return Array.from({ length: isFixed ? most : few }, () => this.value(element, field));
    }
    this.arrays += 1;
    const first = this.value(element, field);
    const fitting = Math.floor((0.95 * this.taste.callBytes) / (bytesIn(first) + 66));
    const length = Math.min(fitting, this.amount("length", [most >> 4, most >> 1, most - 16, most]));
    if (dice.oneIn(4)) this.counted = 0;
    const isSame = !this.amount(`varied ${field}`, [false, true, true]);
    return Array.from({ length }, () => (isSame ? first : this.varied(first)));
  }

  private varied(element: unknown): unknown {
    const count = (this.counted++ % 1e6).toString().padStart(6, "0");
    if (element instanceof Uint8Array) return bytes(`id${count}`);
    const { key, end, start, who } = element as Record<string, Uint8Array | undefined>;
    if (who !== undefined) return { ...(element as Fields), who: `user:${count}` };
    if (key === undefined || start !== undefined || end?.length !== 0) return element;
    return { ...(element as Fields), key: bytes(text(key).slice(0, KV_KEY_MAX - TAIL_BYTES - 6) + count) };
  }

  /** Fields that a kind has no use for are empty. Quotas and members are left to the simulator's own operator. */
  protected legal(type: string, drawn: Fields): Fields {
    const { kind, field, may, name } = drawn as Partial<KvOp & KvCheck & KvRight & KvSetting>;
    const used =
      type === "kv_op" ? OPERATION_MEMBERS[kind!] : type === "kv_check" ? CHECK_MEMBERS[field!] : undefined;
    if (type === "kv_log_args" && !this.dice.oneIn(4)) {
      const flags = this.dice.between(0, 3);
      return { ...drawn, flags, after: 0, sinceMs: null, untilMs: null, user: "" };
    }
    if (type === "kv_entries_args") {
      const selection = this.dice.pick([0, KV_MARK_LOCKS, KV_WITHOUT_LOCKS, KV_ONLY_LOCKS | KV_MARK_LOCKS]);
      return { ...drawn, flags: (drawn["flags"] as number) | selection };
    }
    if (this.dice.oneIn(500)) return type === "kv_setting" ? { ...drawn, name: 9 } : drawn;
    if (type === "kv_setting" && name === KV_QUOTA_BYTES)
      return { ...drawn, limit: this.dice.pick([0, 2 ** 40]) };
    if (type === "kv_right" && may! & KV_MAY_ADMINISTER) return { ...drawn, start: NONE, end: NONE };
    if (used === undefined) return drawn;
    const empty: Fields = {
      end: NONE,
      value: NONE,
      number: 0,
      ...("lease" in drawn && { lease: Buffer.alloc(8) }),
    };
    for (const member of used) delete empty[member];
    if (type === "kv_check" && field === KvField.KV_KEY_LEASE)
      empty["value"] = this.dice.oneIn(2) ? NONE : this.lease();
    if (type === "kv_check" && field === KvField.KV_KEY_LEASE) empty["relation"] = this.dice.between(0, 1);
    if (type === "kv_check" && used.includes("number") && this.dice.oneIn(2))
      empty["number"] = this.revision();
    if (type === "kv_op" && used.includes("end")) empty["number"] = Math.abs(drawn["number"] as number);
    if (type === "kv_op" && kind === KvOpKind.KV_OP_DELETE_SPAN && (empty["number"] as number) % 2 === 1)
      empty["value"] = Buffer.of(KV_SPARE_LOCKS);
    return { ...drawn, ...empty };
  }

  private keyFor(field: string): string {
    const { dice } = this;
    if (field === "end")
      return dice.pick([
        text(endOfPrefix(bytes(this.stem))),
        `${this.stem}\xff`,
        `${this.stem}\xff`,
        "\xff\xff\xff\xff",
        "",
        this.key,
      ]);
    if (field === "key" && this.of("same key", [false, false, true])) return this.key || "a";
    if (field === "from" && !dice.oneIn(4)) return "";
    this.stem = this.amount("stem", STEMS);
    const { pairs } = this.state();
    const existing = (pairs.nextHigherKey(this.stem + dice.pick(TAILS)) ?? pairs.maxKey()) || this.stem;
    const place = `${this.stem}/${((this.state().revision + dice.between(-3, 3)) >>> 0).toString(16).padStart(16, "0")}`;
    if (field === "name") this.key = this.stem;
    else if (field === "start") this.key = dice.pick(["", "", this.stem, existing]);
    else if (field === "place")
      this.key = dice.pick([
        pairs.nextHigherKey(`${this.stem}/00`) ?? place,
        pairs.nextLowerKey(`${this.stem}/01`) ?? place,
      ]);
    else
      this.key = dice.pick([
        existing,
        existing,
        place,
        this.stem,
        this.stem + dice.pick(TAILS),
        this.stem + dice.pick(TAILS),
      ]);
    return this.key;
  }

  /** One that exists, a new one, or the id that the place of a lock has. */
  private lease(): Buffer {
    const { dice } = this;
    const existing = this.state().leases.keysArray();
    const isOfPut = this.procedure === "txn";
    if (isOfPut && !this.amount("leased", [false, true])) return Buffer.alloc(8);
    const granted = isOfPut ? existing.filter((name) => name.startsWith("l")) : existing;
    if (granted.length > 0 && (isOfPut ? !dice.oneIn(20) : dice.oneIn(2)))
      return bytes(this.of("which lease", [granted[0]!, dice.pick(granted)]).slice(1));
    return isOfPut && !dice.oneIn(20) ? Buffer.alloc(8) : bytes(`id00000${dice.between(0, 9)}`);
  }

  private revision(): number {
    const { dice } = this;
    const { revision, oldest } = this.state();
    const near = dice.pick([
      revision,
      revision,
      revision,
      oldest,
      dice.between(oldest, revision),
      dice.between(oldest, revision),
    ]);
    return dice.oneIn(6)
      ? dice.pick([0, 0, 0, 1, Number.MAX_SAFE_INTEGER])
      : Math.max(0, near + dice.pick([0, 0, 0, -1, -2, 1]));
  }

  private number(kind: string, field: string): number {
    const { dice } = this;
    const most = { uint: 2 ** 32 - 1, int: 2 ** 31 - 1 }[kind] ?? Number.MAX_SAFE_INTEGER;
    switch (field) {
      case "ttl_ms":
        return this.amount(field, [KV_LEASE_MIN_MS, 5_000, 20_000, 60_000, KV_LEASE_MAX_MS]);
      case "wait_ms":
      case "gather_ms":
        return dice.pick([0, 0, 1, 200]);
      case "cluster":
        return dice.oneIn(20) ? most : 0;
      case "may":
      case "name":
        return dice.between(1, 4);
      case "server":
      case "remove":
      case "promote":
        return dice.pick([0, 1000, most]);
      case "flags":
        return this.of(field, [0, 8, 8, dice.between(0, 15)]);
      default:
        if (field === "limit" && kind === "uhyper")
          return this.of("setting", [0, 2, 300, 5_000, 100_000, KV_SESSION_MIN_MS]);
        return dice.oneIn(20)
          ? dice.pick(kind.startsWith("u") ? [most] : [most, -most, -1])
          : dice.pick(NUMBERS);
    }
  }
}

function bytesIn(value: unknown): number {
  if (value instanceof Uint8Array || typeof value === "string") return value.length;
  return typeof value === "object"
    ? Object.values(value!).reduce((sum: number, part) => sum + bytesIn(part), 0)
    : 0;
}
