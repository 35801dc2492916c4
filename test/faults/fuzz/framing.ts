/** How messages become a stream of records, in all the ways that RFC 5531 §11 allows, and in those that it does not. */
import type { Chance } from "./chance.ts";
import { word } from "./items.ts";
import { FRAGMENTS_LIMIT, RECORD_LIMIT_BYTES } from "./record-stream.ts";

const LAST = 0x8000_0000;

type Framing = (message: Buffer, chance: Chance) => Buffer;

interface NamedFraming {
  readonly name: string;
  readonly frame: Framing;
}

export function fragment(content: Buffer, isLast: boolean, claimedLength: number = content.length): Buffer {
  return Buffer.concat([word((isLast ? LAST : 0) + claimedLength), content]);
}

const whole: Framing = (message) => fragment(message, true);

/** Cuts `bytes` into so many parts, which may be empty where `mayBeEmpty`. */
export function cutUp(bytes: Buffer, parts: number, chance: Chance): Buffer[] {
  const cuts = Array.from({ length: parts - 1 }, () => chance.below(bytes.length + 1)).sort((a, b) => a - b);
  return [...cuts, bytes.length].map((end, i) => bytes.subarray(i === 0 ? 0 : cuts[i - 1]!, end));
}

function fragments(parts: readonly Buffer[]): Buffer {
  return Buffer.concat(parts.map((part, i) => fragment(part, i === parts.length - 1)));
}

const inFragments: Framing = (message, chance) => {
  const parts = cutUp(message, chance.between(2, 6), chance).filter((part) => part.length > 0);
  return parts.length === 0 ? whole(message, chance) : fragments(parts);
};

/** So many fragments are more than enough; the time that it takes to make more would be taken for the server's. */
const BYTES_FRAGMENTED_MAX = 4 * FRAGMENTS_LIMIT;

/** A byte a fragment: more than are allowed, where the message is long enough. */
const inBytes: Framing = (message, chance) => {
  if (message.length === 0 || message.length > BYTES_FRAGMENTED_MAX) return inFragments(message, chance);
  return fragments(Array.from(message, (_, i) => message.subarray(i, i + 1)));
};

/** As many fragments as there may be, or one more. */
const inFragmentsAtLimit: Framing = (message, chance) => {
  const count = FRAGMENTS_LIMIT + chance.below(2);
  if (message.length < count) return inBytes(message, chance);
  const parts = Array.from({ length: count - 1 }, (_, i) => message.subarray(i, i + 1));
  return fragments([...parts, message.subarray(count - 1)]);
};

/** The last-fragment bit comes by itself, which is allowed. */
const emptyLast: Framing = (message) =>
  message.length === 0
    ? fragment(message, true)
    : Buffer.concat([fragment(message, false), fragment(Buffer.alloc(0), true)]);

const emptyInside: Framing = (message, chance) => {
  const [head, tail] = cutUp(message, 2, chance) as [Buffer, Buffer];
  return Buffer.concat([fragment(head, false), fragment(Buffer.alloc(0), false), fragment(tail, true)]);
};

const wrongLength: Framing = (message, chance) => {
  const off = chance.pick([1, -1, 4, -4, 100, -message.length]);
  return fragment(message, chance.oneIn(4), Math.max(message.length + off, 0));
};

const hugeLength: Framing = (message, chance) => {
  const sizes = [RECORD_LIMIT_BYTES, RECORD_LIMIT_BYTES + 1, RECORD_LIMIT_BYTES * 2, LAST - 1, LAST - 4];
  return fragment(message, chance.oneIn(2), chance.pick(sizes));
};

/** Each fragment may be as long as it is; together they may not. */
const hugeTogether: Framing = (message) => {
  const rest = RECORD_LIMIT_BYTES - message.length + 1;
  return message.length === 0
    ? fragment(message, true)
    : Buffer.concat([fragment(message, false), fragment(Buffer.alloc(8), true, rest)]);
};

/** The record goes on with the next one. */
const notLast: Framing = (message) => fragment(message, false);

const garbageBehind: Framing = (message, chance) =>
  Buffer.concat([fragment(message, true), chance.bytes(chance.between(1, 40))]);

const noHeader: Framing = (message) => message;

const FRAMINGS: readonly (readonly [number, NamedFraming])[] = [
  [140, { name: "", frame: whole }],
  [30, { name: "in fragments", frame: inFragments }],
  [4, { name: "in fragments of a byte", frame: inBytes }],
  [2, { name: "in as many fragments as there may be, or one more", frame: inFragmentsAtLimit }],
  [8, { name: "with an empty last fragment", frame: emptyLast }],
  [4, { name: "with an empty fragment inside", frame: emptyInside }],
  [5, { name: "with a fragment whose length is wrong", frame: wrongLength }],
  [3, { name: "with a fragment whose length is huge", frame: hugeLength }],
  [2, { name: "with fragments that are too long together", frame: hugeTogether }],
  [3, { name: "without a last fragment", frame: notLast }],
  [3, { name: "with garbage behind it", frame: garbageBehind }],
  [1, { name: "without a record header", frame: noHeader }],
];

/** One message as a record, or as something like a record; what is odd about it is added to `story`. */
export function frame(message: Buffer, chance: Chance, story: string[]): Buffer {
  const { name, frame } = chance.weighted(FRAMINGS);
  if (name !== "") story.push(`a record ${name}`);
  return frame(message, chance);
}
