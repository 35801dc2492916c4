/** Makes one message: a valid call, and what is done to it. */
import type { Chance } from "./chance.ts";
import { type Items, messageOf } from "./items.ts";
import { BYTE_MUTATIONS } from "./mutate-bytes.ts";
import {
  changeItem,
  confuseCredential,
  removeItem,
  repad,
  repeatItem,
  resize,
  splice,
  swapItems,
} from "./mutate-items.ts";
import { nestedCall } from "./nesting.ts";
import { excessiveCall, mendAuthLength, randomCall } from "./random-call.ts";

const MUTATIONS_MAX = 5;

const spliceWithAnother = (items: Items, chance: Chance): string => splice(items, randomCall(chance), chance);

/** Adds what it does to `story`, a line each. */
export function fuzzMessage(chance: Chance, story: string[]): Buffer {
  const items = callToMutate(chance, story);
  const count = chance.weighted([
    [3, 0],
    [9, 1],
    [4, 2],
    [2, chance.between(3, MUTATIONS_MAX)],
  ]);
  const ofItems = count === 0 ? 0 : chance.below(count + 1);
  for (let left = ofItems; left > 0 && items.length > 0; left--) {
    const what = mutateItems(items, chance);
    if (what !== undefined) story.push(what);
  }
  // A credential that is wrong inside, but not in its length, gets further.
  if (ofItems > 0 && chance.oneIn(2)) mendAuthLength(items, "cred");
  let message: Buffer = messageOf(items);
  for (let left = count - ofItems; left > 0 && message.length >= 4; left--) {
    const mutation = chance.pick(BYTE_MUTATIONS);
    message = mutation.apply(message, chance);
    story.push(mutation.name);
  }
  return message;
}

function callToMutate(chance: Chance, story: string[]): Items {
  const way = chance.weighted([
    [100, "valid"],
    [12, "excessive"],
    [4, "nested"],
  ] as const);
  if (way === "valid") return randomCall(chance);
  if (way === "excessive") {
    story.push("a call with lengths beyond their bounds");
    return excessiveCall(chance);
  }
  const { items, what } = nestedCall(chance);
  story.push(what);
  return items;
}

function mutateItems(items: Items, chance: Chance): string | undefined {
  const mutation = chance.weighted<(items: Items, chance: Chance) => string | undefined>([
    [20, changeItem],
    [3, resize],
    [2, repad],
    [2, removeItem],
    [2, repeatItem],
    [1, swapItems],
    [3, confuseCredential],
    [2, spliceWithAnother],
  ]);
  return mutation(items, chance);
}
