/** Mutations that know what the bytes of a call are. Each changes `items` and says what it did; undefined: nothing. */
import type { Chance } from "./chance.ts";
import { type Item, type ItemKind, type Items, type Part, paddingOf, word, wordOf } from "./items.ts";
import { mendAuthLength } from "./random-call.ts";

const PARTS: readonly (readonly [number, Part])[] = [
  [12, "args"],
  [4, "header"],
  [3, "cred"],
  [1, "verf"],
];

type Change = (item: Item, chance: Chance) => Buffer;

const HOSTILE_WORDS = [
  0, 1, 2, 3, 4, 5, 7, 0xff, 0x100, 0xffff, 0x1_0000, 0x0100_0000, 0x7fff_fffc, 0x7fff_ffff, 0x8000_0000,
  0x8000_0001, 0xffff_fffc, 0xffff_ffff,
];

/** Bytes that are not UTF-8 (RFC 3629): overlong, alone, a surrogate, beyond the last code point, cut off. */
const NOT_UTF8 = [
  "80",
  "c080",
  "c1bf",
  "e08080",
  "eda080",
  "edbfbf",
  "f4908080",
  "f5808080",
  "c3",
  "e282",
  "f09d",
  "ff",
].map((hex) => Buffer.from(hex, "hex"));

const hostileWord: Change = (_item, chance) =>
  word(chance.oneIn(4) ? chance.word() : chance.pick(HOSTILE_WORDS));

/** A length that is nearly right, at its bound or beyond, or such that sums with it overflow. */
const length: Change = (item, chance) => {
  const now = wordOf(item);
  const bound = item.bound ?? now;
  return word(
    chance.pick([
      now + 1,
      now - 1,
      now + 4,
      now - 4,
      0,
      bound,
      bound + 1,
      now ^ (1 << chance.below(32)),
      ...[0x7fff_fffc, 0x7fff_ffff, 0x8000_0000, 0xffff_fffc, 0xffff_ffff, 0x4000_0000, 0x2000_0000],
    ]),
  );
};

const truth: Change = (item, chance) =>
  word(
    chance.oneIn(2) ? 1 - wordOf(item) : chance.pick([2, 0xff, 0x100, 0x0100_0000, 0x8000_0000, 0xffff_ffff]),
  );

const choice: Change = (item, chance) =>
  word(
    chance.oneIn(2) ? chance.pick(item.members ?? [0]) : chance.pick([...HOSTILE_WORDS, wordOf(item) + 1]),
  );

const anyBytes: Change = (item, chance) => chance.bytes(item.bytes.length);

const padding: Change = (item, chance) => {
  const bytes = Buffer.from(item.bytes);
  if (bytes.length > 0) bytes[chance.below(bytes.length)] = chance.between(1, 255);
  return bytes;
};

/** Text that is not UTF-8, or that was and now lacks a byte, as long as before. */
const text: Change = (item, chance) => {
  const bytes = Buffer.from(item.bytes);
  const bad = chance.pick(NOT_UTF8);
  if (bytes.length >= bad.length) bad.copy(bytes, chance.below(bytes.length - bad.length + 1));
  return bytes;
};

const CHANGES: { readonly [Kind in ItemKind]: Change } = {
  xid: hostileWord,
  mtype: (_item, chance) => word(chance.pick([1, 1, 2, 3, 0x0100_0000, 0xffff_ffff])),
  rpcvers: (_item, chance) => word(chance.pick([0, 1, 3, 4, 0x0200_0000, 0x8000_0002, 0xffff_ffff])),
  prog: (item, chance) => word(chance.pick([wordOf(item) + 1, wordOf(item) - 1, 0, 100_000, 0xffff_ffff])),
  vers: (_item, chance) => word(chance.pick([0, 1, 2, 3, 4, 5, 0x0200_0000, 0x8000_0002, 0xffff_ffff])),
  proc: (_item, chance) => word(chance.pick([chance.below(12), 10, 0x0100_0000, 0x8000_0001, 0xffff_ffff])),
  flavor: (_item, chance) =>
    word(chance.pick([0, 1, 2, 3, 4, 5, 6, 7, 8, 390_003, 0x8000_0000, 0xffff_ffff])),
  "auth length": length,
  int: hostileWord,
  uint: hostileWord,
  hyper: anyBytes,
  float: anyBytes,
  double: anyBytes,
  bool: truth,
  flag: truth,
  enum: choice,
  discriminant: choice,
  length,
  count: length,
  opaque: anyBytes,
  text,
  padding,
  many: anyBytes,
};

/**
 * Changes one item. All kinds of a part are as likely, so that one count is not lost among the many numbers behind it.
 */
export function changeItem(items: Items, chance: Chance): string | undefined {
  const part = chance.weighted(PARTS);
  const places = items.flatMap((item, i) => (item.part === part && item.bytes.length > 0 ? [i] : []));
  const kinds = [...new Set(places.map((at) => items[at]!.kind))];
  if (kinds.length === 0) return undefined;
  const kind = chance.pick(kinds);
  const at = chance.pick(places.filter((place) => items[place]!.kind === kind));
  const item = items[at]!;
  items[at] = { ...item, bytes: CHANGES[kind](item, chance) };
  return `${item.name}: ${kind} ${brief(item.bytes)} to ${brief(items[at].bytes)}`;
}

/** Makes opaque data or a string longer or shorter, and tells of it in its length: only the bound may object. */
export function resize(items: Items, chance: Chance): string | undefined {
  const places = items.flatMap((item, i) => (item.kind === "length" ? [i] : []));
  if (places.length === 0) return undefined;
  const at = chance.pick(places);
  const [head, content] = [items[at]!, items[at + 1]];
  if (content === undefined || (content.kind !== "opaque" && content.kind !== "text")) return undefined;
  const bound = head.bound ?? 0;
  const size = chance.pick([bound, bound + 1, bound + 4, 0, 1, 2, 3, bound * 2, chance.below(2000)]);
  const bytes = Buffer.alloc(size, content.kind === "text" ? "é" : 0xa5);
  items[at] = { ...head, bytes: word(size) };
  items[at + 1] = { ...content, bytes };
  const behind = items[at + 2];
  if (behind?.kind === "padding") items[at + 2] = { ...behind, bytes: Buffer.alloc(paddingOf(size)) };
  return `${head.name}: ${size} bytes`;
}

/** Padding of another length, be it right or not. */
export function repad(items: Items, chance: Chance): string | undefined {
  const places = items.flatMap((item, i) => (item.kind === "padding" ? [i] : []));
  if (places.length === 0) return undefined;
  const at = chance.pick(places);
  const size = chance.pick([0, 1, 2, 3, 4, items[at]!.bytes.length + 4]);
  items[at] = { ...items[at]!, bytes: Buffer.alloc(size, chance.pick([0, 0, 0xff])) };
  return `${items[at].name}: ${size} bytes of padding`;
}

export function removeItem(items: Items, chance: Chance): string | undefined {
  if (items.length < 2) return undefined;
  const [item] = items.splice(chance.below(items.length), 1);
  return `${item!.name}: ${item!.kind} taken out`;
}

export function repeatItem(items: Items, chance: Chance): string | undefined {
  const at = chance.below(items.length);
  const item = items[at]!;
  const times = chance.pick([1, 1, 1, 2, 20, 300]);
  items.splice(at, 0, ...Array.from({ length: times }, () => item));
  return `${item.name}: ${item.kind} ${times} times more`;
}

export function swapItems(items: Items, chance: Chance): string | undefined {
  const [one, other] = [chance.below(items.length), chance.below(items.length)];
  const item = items[one]!;
  items[one] = items[other]!;
  items[other] = item;
  return `${item.name} swapped with ${items[one].name}`;
}

/** A credential of one flavor behind the name of another, or one that is cut, or that goes on. */
export function confuseCredential(items: Items, chance: Chance): string | undefined {
  const from = items.findIndex((item) => item.part === "cred");
  const to = items.findLastIndex((item) => item.part === "cred") + 1;
  const body = items.slice(from + 2, to);
  const [last] = items.slice(to - 1);
  if (from === -1 || last === undefined) return undefined;
  const kept = chance.below(body.length + 1);
  const extra: Item = {
    ...last,
    kind: "many",
    bytes: chance.bytes(chance.pick([4, 8, 40, 400])),
    bound: undefined,
  };
  const way = chance.pick(["cut", "goes on", "twice"] as const);
  const changed =
    way === "cut" ? body.slice(0, kept) : way === "goes on" ? [...body, extra] : [...body, ...body];
  items.splice(from + 2, body.length, ...changed);
  if (!chance.oneIn(4)) mendAuthLength(items, "cred");
  return `cred: ${way}`;
}

/** The beginning of one call, and the end of another. */
export function splice(items: Items, other: Items, chance: Chance): string {
  const [head, tail] = [chance.below(items.length + 1), chance.below(other.length + 1)];
  items.splice(head, items.length, ...other.slice(tail));
  return `its first ${head} items, then another call from item ${tail} on`;
}

function brief(bytes: Buffer): string {
  return bytes.length <= 16 ? bytes.toString("hex") : `${bytes.length} bytes`;
}
