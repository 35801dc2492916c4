/** A store whose values have types. It knows nothing about the keys that hold marks. */
import type { Dice } from "../../../faults/simulation/dice.ts";

export interface Setting {
  /** The path in the document. */
  readonly names: readonly string[];
  readonly value: string | number | boolean | null;
  /** Whether a put keeps the value a string. It is unknown for a key that a put created, because a mark can outlive `del`. */
  readonly isQuoted: boolean | undefined;
}

/** The setting of each key. */
export type Model = ReadonlyMap<string, Setting>;

export const DOCUMENTS = ["a", "b"] as const;
const MAPS = [[], ["db"], ["web"], ["web", "k8s.io/limits"]];
const NAMES = ["tag", "port", "pin", "-x", "prom.io/on"];
const VALUES = ["1.10", "8080", 8080, 1.5, "true", true, "", null, "word", "other"];

export function modelOf(settings: readonly Setting[]): Model {
  return new Map(settings.map((setting) => [setting.names.join("/"), setting]));
}

export function randomPath(dice: Dice, document: string): string[] {
  return [document, ...dice.pick(MAPS), dice.pick(NAMES)];
}

export function randomSetting(dice: Dice, names: readonly string[]): Setting {
  const value = dice.pick(VALUES);
  return { names, value, isQuoted: typeof value === "string" };
}

export function randomDocument(dice: Dice, document: string): Model {
  return modelOf(
    Array.from({ length: dice.between(1, 12) }, () => randomSetting(dice, randomPath(dice, document))),
  );
}

/** Returns the settings under a prefix, with other names in place of the prefix's. */
export function renamed(model: Model, from: readonly string[], to: readonly string[]): Model {
  const selected = [...model.values()].filter(({ names }) => from.every((name, at) => names[at] === name));
  return modelOf(
    selected.map((setting) => ({ ...setting, names: [...to, ...setting.names.slice(from.length)] })),
  );
}

/** Returns a model in which the selected keys are as in `source`. */
export function replaced(model: Model, source: Model, isSelected: (key: string) => boolean): Model {
  return new Map([
    ...[...model].filter(([key]) => !isSelected(key)),
    ...[...source].filter(([key]) => isSelected(key)),
  ]);
}

/** Returns the settings as nested objects, without their first `depth` names. */
export function treeOf(model: Model, depth: number): object {
  const root: Record<string, unknown> = {};
  for (const { names, value } of model.values()) {
    let map = root;
    for (const name of names.slice(depth, -1)) {
      map[name] ??= {};
      map = map[name] as typeof root;
    }
    map[names.at(-1)!] = value;
  }
  return root;
}

/** Returns the path and the value of each key in nested objects, as text that can be compared. */
export function leavesOf(node: unknown, names: readonly string[] = []): [key: string, leaf: string][] {
  if (typeof node !== "object" || node === null) return [[names.join("/"), JSON.stringify([names, node])]];
  return Object.entries(node).flatMap(([name, child]) => leavesOf(child, [...names, name]));
}
