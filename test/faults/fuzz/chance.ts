/**
 * The random choices of one fuzz case (Chris Doty-Humphrey's sfc32): the same seed and number, the same choices. Its
 * 128 bits of state keep ten million cases from being drawn twice.
 */
export class Chance {
  private a: number;
  private b: number;
  private c = 0x5f5e_5f5e;
  private counter = 1;

  constructor(seed: number, number: number) {
    this.a = seed | 0;
    this.b = number | 0;
    // Neighbouring seeds differ in a bit or two: these rounds spread it over the whole state.
    for (let i = 0; i < 12; i++) this.word();
  }

  /** 32 random bits, as an unsigned number. */
  word(): number {
    const sum = (((this.a + this.b) | 0) + this.counter) | 0;
    this.counter = (this.counter + 1) | 0;
    this.a = this.b ^ (this.b >>> 9);
    this.b = (this.c + (this.c << 3)) | 0;
    this.c = (this.c << 21) | (this.c >>> 11);
    this.c = (this.c + sum) | 0;
    return sum >>> 0;
  }

  /** An integer, 0 to `limit` − 1. */
  below(limit: number): number {
    return Math.floor((this.word() / 2 ** 32) * limit);
  }

  /** An integer, both ends included. */
  between(least: number, most: number): number {
    return least + this.below(most - least + 1);
  }

  oneIn(times: number): boolean {
    return this.below(times) === 0;
  }

  pick<Choice>(choices: readonly Choice[]): Choice {
    if (choices.length === 0) throw new Error("there is nothing to pick from");
    return choices[this.below(choices.length)]!;
  }

  /** One of the choices, each as likely as its weight says. */
  weighted<Choice>(choices: readonly (readonly [weight: number, choice: Choice])[]): Choice {
    let at = this.below(choices.reduce((sum, [weight]) => sum + weight, 0));
    for (const [weight, choice] of choices) {
      at -= weight;
      if (at < 0) return choice;
    }
    throw new Error("there is nothing to pick from");
  }

  bytes(length: number): Buffer {
    const bytes = Buffer.allocUnsafe(length);
    for (let i = 0; i < length; i++) bytes[i] = this.word() >>> 24;
    return bytes;
  }
}
