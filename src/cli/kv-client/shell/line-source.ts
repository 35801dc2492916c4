/**
 * This folder reads, splits and completes command lines, for `kv_client shell` and for tab completion. Start reading at
 * `LineSource`, which the loop in `../commands/shell.ts` uses.
 */
import { CommandFailure, ExitCode } from "../../exit-codes.ts";

/** Supplies the lines of `kv_client shell`, from a terminal or from a script. */
export interface LineSource {
  /** Returns the next command line, or undefined at the end of the session. */
  command(): Promise<string | undefined>;
  /**
   * Returns the lines that a command reads as its standard input, up to the line `end`.
   * @param maxIndent  an `end` that is indented further than this is part of the input
   */
  input(maxIndent: number): Promise<string[]>;
}

export function indentOf(line: string): number {
  return line.length - line.trimStart().length;
}

export function isEnd(line: string, maxIndent: number = Number.POSITIVE_INFINITY): boolean {
  return line.trim() === "end" && indentOf(line) <= maxIndent;
}

/** Matches every command line that may be followed by input. */
const MAY_READ_INPUT = /(^|[\s"'])(txn|import|-)([\s"']|$)/i;

export class ScriptLines implements LineSource {
  private readonly lines: readonly string[];
  private next = 0;

  constructor(text: string) {
    this.lines = text.replace(/(\r\n|\r|\n)$/, "").split(/\r\n|\r|\n/);
  }

  async command(): Promise<string | undefined> {
    return this.lines[this.next++];
  }

  async input(maxIndent: number): Promise<string[]> {
    const start = this.next;
    const end = this.find(start, (line) => isEnd(line, maxIndent));
    // Look for an ambiguous terminator. If there is no exact `end`, an indented or upper-case one may be meant to end
    // the input. If there are two, the first may be meant as data.
    const rival =
      end === this.lines.length
        ? this.find(start, (line) => isEnd(line.toLowerCase()))
        : this.find(end + 1, (line) => isEnd(line) || MAY_READ_INPUT.test(line));
    if (isEnd(this.lines[rival]?.toLowerCase() ?? ""))
      throw new CommandFailure(
        ExitCode.USAGE,
        `nothing written: it is unclear whether the "end" on line ${rival + 1} ends the input of line ${start}; use exactly one unindented "end" in lower case, or run the command outside the shell with its input in a file`,
      );
    this.next = end + 1;
    return this.lines.slice(start, end);
  }

  /** Returns the index of the first matching line from `start` on, or the number of lines if none matches. */
  private find(start: number, matches: (line: string) => boolean): number {
    let at = start;
    while (at < this.lines.length && !matches(this.lines[at]!)) at += 1;
    return at;
  }
}
