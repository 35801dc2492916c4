/** A running hash over everything that happens in a run: two runs with the same one were the same run. */
export class Trace {
  /** For those who read it. */
  nowMs: () => number = () => 0;
  private first = 0x9e3779b9;
  private second = 0x85ebca6b;
  /** Told of each event in words; undefined: nobody wants to read them. */
  private readonly tell: ((line: string) => void) | undefined;

  constructor(tell?: (line: string) => void) {
    this.tell = tell;
  }

  /** 16 hexadecimal digits. */
  get hash(): string {
    return [this.first, this.second].map((word) => (word >>> 0).toString(16).padStart(8, "0")).join("");
  }

  /**
   * @param kind  a letter for the kind of event
   * @param numbers  what tells it from others of its kind
   */
  note(kind: string, ...numbers: readonly number[]): void {
    this.mix(kind.charCodeAt(0));
    for (const number of numbers) {
      this.mix(number | 0);
      if (number > 0x7fffffff) this.mix(number / 0x1_0000_0000);
    }
  }

  /** For whoever reads the run; `line` is made only then. */
  say(line: () => string): void {
    this.tell?.(`${this.nowMs().toFixed(1)} ${line()}`);
  }

  private mix(word: number): void {
    this.first = Math.imul(this.first ^ word, 0x01000193) ^ (this.first >>> 15);
    this.second = Math.imul(this.second + word, 0x5bd1e995) ^ (this.second >>> 13);
  }
}
