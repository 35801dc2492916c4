/** Mutations that know nothing of what the bytes are. Each returns the message as it is afterwards. */
import type { Chance } from "./chance.ts";
import { word } from "./items.ts";

export interface ByteMutation {
  readonly name: string;
  apply(message: Buffer, chance: Chance): Buffer;
}

const HOSTILE_WORDS = [0, 1, 0x7fff_ffff, 0x8000_0000, 0xffff_ffff, 0xffff_fffc];

/** Where a word may begin. */
function wordAt(message: Buffer, chance: Chance): number {
  return chance.below(message.length >> 2) * 4;
}

function without(message: Buffer, at: number, count: number): Buffer {
  return Buffer.concat([message.subarray(0, at), message.subarray(at + count)]);
}

function withInserted(message: Buffer, at: number, bytes: Buffer): Buffer {
  return Buffer.concat([message.subarray(0, at), bytes, message.subarray(at)]);
}

/** Each needs a message of at least one word. */
export const BYTE_MUTATIONS: readonly ByteMutation[] = [
  {
    name: "bits flipped",
    apply(message, chance) {
      for (let left = chance.pick([1, 1, 1, 2, 8]); left > 0; left--)
        message[chance.below(message.length)]! ^= 1 << chance.below(8);
      return message;
    },
  },
  {
    name: "a byte changed",
    apply(message, chance) {
      message[chance.below(message.length)] = chance.pick([0, 1, 0x7f, 0x80, 0xff, chance.below(256)]);
      return message;
    },
  },
  {
    name: "a word changed",
    apply(message, chance) {
      const value = chance.oneIn(3) ? chance.word() : chance.pick(HOSTILE_WORDS);
      message.writeUInt32BE(value, wordAt(message, chance));
      return message;
    },
  },
  {
    name: "two words swapped",
    apply(message, chance) {
      const [one, other] = [wordAt(message, chance), wordAt(message, chance)];
      const value = message.readUInt32BE(one);
      message.writeUInt32BE(message.readUInt32BE(other), one);
      message.writeUInt32BE(value, other);
      return message;
    },
  },
  { name: "cut off", apply: (message, chance) => message.subarray(0, chance.below(message.length)) },
  { name: "cut off at a word", apply: (message, chance) => message.subarray(0, wordAt(message, chance)) },
  {
    name: "bytes behind it",
    apply(message, chance) {
      const size = chance.pick([1, 2, 3, 4, 4, 8, 100]);
      return Buffer.concat([message, chance.oneIn(2) ? Buffer.alloc(size) : chance.bytes(size)]);
    },
  },
  { name: "a word taken out", apply: (message, chance) => without(message, wordAt(message, chance), 4) },
  { name: "a byte taken out", apply: (message, chance) => without(message, chance.below(message.length), 1) },
  {
    name: "a word put in",
    apply: (message, chance) =>
      withInserted(message, wordAt(message, chance), word(chance.pick([0, 1, chance.word()]))),
  },
  {
    name: "a byte put in",
    apply: (message, chance) => withInserted(message, chance.below(message.length), chance.bytes(1)),
  },
  {
    name: "words zeroed",
    apply(message, chance) {
      const at = wordAt(message, chance);
      return message.fill(
        chance.pick([0, 0, 0xff]),
        at,
        Math.min(at + 4 * chance.between(1, 8), message.length),
      );
    },
  },
  {
    name: "a part of it again",
    apply(message, chance) {
      const at = wordAt(message, chance);
      const part = message.subarray(at, at + 4 * chance.between(1, 16));
      return withInserted(message, wordAt(message, chance), part);
    },
  },
];
