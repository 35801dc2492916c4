import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { type AsyncCompleter, createInterface } from "node:readline";
import { userFile } from "../arguments/contexts.ts";
import { hideSeparators, restoreSeparators, separatorHider } from "./separators.ts";

/** Completes a line for readline. Returns the candidates, and the end of the line that they would replace. */
export type Completer = (line: string) => Promise<[string[], string]>;

const HISTORY_LINES = 1_000;

/** Reads lines from the terminal, with history. Between reads, it releases the terminal to the running command. */
export class LineReader {
  private readonly file = userFile("XDG_STATE_HOME", ".local/state", "history");
  /** The command history, newest line first. */
  private readonly history: string[];
  /** Lines that were pasted or typed ahead, which `read` returns before it prompts again. */
  private readonly waiting: string[] = [];
  private begun = "";

  constructor() {
    const lines = ignoringErrors(() => readFileSync(this.file, "utf8").split("\n").slice(0, -1)) ?? [];
    const kept = lines.slice(-HISTORY_LINES);
    if (lines.length > 2 * HISTORY_LINES)
      ignoringErrors(() => writeFileSync(this.file, `${kept.join("\n")}\n`));
    this.history = kept.reverse();
  }

  /** @returns undefined after Ctrl-D, null after Ctrl-C */
  async read(prompt: string, completer?: Completer): Promise<string | null | undefined> {
    if (this.waiting.length > 0) return this.waiting.shift();
    // Give each readline interface a new stream. On a reused stream, readline would treat a pasted tab as the
    // completion key.
    const input = Object.assign(process.stdin.pipe(separatorHider()), {
      setRawMode: (isRaw: boolean) => process.stdin.setRawMode(isRaw),
    });
    const reader = createInterface({
      input,
      output: process.stdout,
      prompt,
      history: this.history.map(hideSeparators),
      historySize: HISTORY_LINES,
      completer:
        completer &&
        ((line: string, done: Parameters<AsyncCompleter>[1]) =>
          void completer(restoreSeparators(line)).then(
            ([candidates, end]) => done(null, [candidates.map(hideSeparators), hideSeparators(end)]),
            done,
          )),
    });
    const ended = new Promise<string | null | undefined>((resolve) => {
      reader.on("line", (line) => {
        this.waiting.push(restoreSeparators(line));
        resolve(line);
      });
      reader.on("SIGINT", () => resolve(null)).on("close", () => resolve(undefined));
    });
    // readline pauses its input when the process continues after Ctrl-Z.
    reader.on("SIGCONT", () => reader.resume());
    reader.prompt();
    reader.write(this.begun);
    const end = await ended;
    this.begun = typeof end === "string" ? reader.line : "";
    process.stdin.unpipe(input).pause();
    reader.close();
    if (typeof end === "string") return this.waiting.shift();
    process.stdout.write("\n");
    return end;
  }

  /** Discards the lines that were pasted or typed ahead, and returns their number. */
  discardWaiting(): number {
    return this.waiting.splice(0).length;
  }

  remember(line: string): void {
    if (line === this.history[0] || line.startsWith(" ")) return;
    this.history.unshift(line);
    ignoringErrors(() => {
      mkdirSync(dirname(this.file), { recursive: true });
      appendFileSync(this.file, `${line}\n`, { mode: 0o600 });
    });
  }
}

/** Runs an operation on the history file and ignores errors, because the shell also works without that file. */
function ignoringErrors<Result>(work: () => Result): Result | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
