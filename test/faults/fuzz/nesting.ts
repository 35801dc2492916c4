/** Calls whose arguments nest: long lists, and trees that are deep to the left, which takes stack, or to the right. */
import type { Chance } from "./chance.ts";
import { procedureNamed } from "./gauntlet-model.ts";
import { type Item, type Items, words } from "./items.ts";
import { callHeader } from "./random-call.ts";
import { RandomItems } from "./random-items.ts";

/** Around the limit of the reader, and so many that a stack would not hold them if each took a call. */
const DEPTHS = [3, 60, 126, 127, 128, 129, 130, 131, 256, 1000];
const DEPTH_HUGE = 20_000;
const HUGE_ODDS = 40;

const VALUE = 0x5eed;

type Shape = "list" | "left" | "right" | "zigzag";

export function nestedCall(chance: Chance): { items: Items; what: string } {
  const depth = chance.oneIn(HUGE_ODDS) ? DEPTH_HUGE : chance.pick(DEPTHS);
  const shape = chance.pick<Shape>(["list", "left", "right", "zigzag"]);
  const isList = shape === "list";
  const isInside = chance.oneIn(3);
  const name = isInside ? "GAUNTLET_EVERYTHING" : isList ? "GAUNTLET_LIST" : "GAUNTLET_TREE";
  const procedure = procedureNamed(name);
  const items = callHeader(procedure, chance, Number.POSITIVE_INFINITY);
  if (isInside) {
    new RandomItems(items, "args", chance, Number.POSITIVE_INFINITY).put(procedure.args, "args");
    items.splice(items.findIndex((item) => item.name === (isList ? "entries" : "tree")));
    items.push(many(words(1)));
  }
  items.push(many(nested(shape, depth)));
  if (isInside && isList) items.push(many(words(0)));
  return { items, what: `${name}: ${shape}, ${depth} deep` };
}

function many(bytes: Buffer): Item {
  return { kind: "many", part: "args", name: "nested", bytes, bound: undefined, members: undefined };
}

/** A tree is its value, then whether there is a left one and it, then whether there is a right one and it. */
function nested(shape: Shape, depth: number): Buffer {
  const times = (...values: number[]): Buffer =>
    Buffer.alloc((depth - 1) * values.length * 4, words(...values));
  switch (shape) {
    case "list":
      return Buffer.concat([times(VALUE, 1), words(VALUE, 0)]);
    case "left":
      return Buffer.concat([times(VALUE, 1), words(VALUE, 0, 0), times(0)]);
    case "right":
      return Buffer.concat([times(VALUE, 0, 1), words(VALUE, 0, 0)]);
    case "zigzag":
      return Buffer.concat([times(VALUE, 1, VALUE, 0, 1), words(VALUE, 0, 0), times(0)]);
  }
}
