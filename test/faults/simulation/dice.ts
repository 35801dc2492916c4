import { crc32 } from "node:zlib";
import { seededRandom } from "../../support/seeded-random.ts";

/** Chance for one part of a run. Each part has dice of its own, so that without one of them the others fall as before. */
export class Dice {
  /** From 0 to 1. */
  readonly random: () => number;

  constructor(seed: number, part: string) {
    this.random = seededRandom(crc32(part, seed >>> 0));
  }

  /** An integer, both ends included. */
  between(least: number, most: number): number {
    return least + Math.floor(this.random() * (most - least + 1));
  }

  fraction(least: number, most: number): number {
    return least + this.random() * (most - least);
  }

  oneIn(times: number): boolean {
    return this.random() * times < 1;
  }

  /** There must be one. */
  pick<T>(options: readonly T[]): T {
    return options[Math.floor(this.random() * options.length)]!;
  }

  /** One of the names; those with twice the weight come twice as often. At least one has any. */
  weigh<Name extends string>(weights: Readonly<Record<Name, number>>): Name {
    const all = Object.entries(weights) as [Name, number][];
    let left = this.fraction(
      0,
      all.reduce((sum, [, weight]) => sum + weight, 0),
    );
    const drawn = all.find(([, weight]) => {
      left -= weight;
      return left < 0;
    });
    return (drawn ?? all[0]!)[0];
  }

  /** A time until something that happens every `meanMs` on average, whatever was before. */
  untilNextMs(meanMs: number): number {
    return -Math.log(1 - this.random()) * meanMs;
  }
}
