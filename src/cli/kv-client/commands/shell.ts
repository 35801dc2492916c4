import { constants } from "node:os";
import type { Command } from "commander";
import { isUnderNohup } from "../../../base/nohup.ts";
import { CommandEnd, CommandFailure, ExitCode } from "../../exit-codes.ts";
import { globalOptionsOf } from "../arguments/global-options.ts";
import type { CommandContext, RunAgain, Session } from "../command-context.ts";
import type { ProcessIo } from "../command-io.ts";
import { ambiguousWord } from "../shell/ambiguous-words.ts";
import { type Completer, LineReader } from "../shell/line-reader.ts";
import { indentOf, isEnd, type LineSource, ScriptLines } from "../shell/line-source.ts";
import { shellLine, shellText } from "../shell/shell-words.ts";
import { completionState, suggest } from "../shell/suggestions.ts";
import { textOfFile } from "../txn/words.ts";

/** The commands that store a value from their command line, and are therefore checked for ambiguous quoting. */
const STORING_COMMANDS = ["put", "elect"];

export async function shell(context: CommandContext, _options: object, command: Command): Promise<void> {
  const session: Session = { program: command.parent!, clients: new Map() };
  const input: AsyncIterable<Uint8Array> & { readonly isTTY?: boolean } = context.io.stdin();
  const terminal = input.isTTY ? new LineReader() : undefined;
  const source = terminal ? typedLines(context, session, terminal) : await scriptLines(input);
  try {
    for (let line = await source.command(); line !== undefined; line = await source.command()) {
      if (/^\s*(#|$)/.test(line)) continue;
      const { words, name, problem } = parseLine(session.program, line);
      if (words[0] === "exit" || words[0] === "quit") throw new CommandEnd(exitCodeOf(words[1]));
      // For `put`, an `end` that is indented more than the command is part of the value, as in Lua or Ruby code.
      const maxIndent = name === "put" ? indentOf(line) : Number.POSITIVE_INFINITY;
      if (problem) await context.note(problem);
      let hasUnreadInput = readsInput(session.program, words);
      const readInput = (): Promise<string[]> => {
        hasUnreadInput = false;
        return source.input(maxIndent);
      };
      const code = problem ? ExitCode.USAGE : await runLine(context, session, words, readInput);
      if (code === ExitCode.DONE) continue;
      if (terminal === undefined) throw new CommandEnd(code);
      // Skip a failed command's input lines up to `end`, so that they do not run as commands, even if its name was
      // mistyped.
      if (hasUnreadInput) await skipInput(context, terminal, maxIndent);
      else if (code === ExitCode.USAGE && terminal.discardWaiting() > 0)
        await context.note("the remaining pasted lines were not run");
    }
  } finally {
    closeClients(session);
  }
}

function exitCodeOf(text: string = "0"): number {
  if (/^\d+$/.test(text) && Number(text) <= 255) return Number(text);
  if (text.startsWith("#")) return ExitCode.DONE;
  throw new CommandFailure(ExitCode.USAGE, `the exit code must be between 0 and 255; got ${text}`);
}

/** Returns true if the command takes the following lines as its input. */
function readsInput(program: Command, words: readonly string[]): boolean {
  const { command, position } = completionState(program, words);
  if (command.name() === "put") return words.includes("-");
  return ["txn", "import"].includes(command.name()) && position === 0;
}

async function skipInput({ note }: CommandContext, reader: LineReader, maxIndent: number): Promise<void> {
  await note('ignoring the input of this command, up to the line "end" or Ctrl-C');
  for (;;) {
    const line = await reader.read("... ");
    if (typeof line !== "string" || isEnd(line, maxIndent)) return;
  }
}

interface ParsedLine {
  readonly words: readonly string[];
  /** The command's name, with aliases resolved. */
  readonly name: string;
  /** Why the line cannot be run. */
  readonly problem?: string;
}

function parseLine(program: Command, line: string): ParsedLine {
  const text = line.replace(/^\s*kv_client\s/, "").trimEnd();
  const { words: typed, open, isContinued } = shellLine(text);
  // Command names ignore case, because users of redis-cli write SET and GET.
  const words = typed.map((word, at) => (at === 0 && !word.startsWith("-") ? word.toLowerCase() : word));
  const name = completionState(program, words).command.name();
  if (open !== undefined) return { words, name, problem: `the closing ${open} is missing` };
  if (isContinued)
    return {
      words,
      name,
      problem:
        "the line ends with a backslash; write the whole command on one line, or use quotes for a final backslash or space",
    };
  if (words[0] === "shell") return { words, name, problem: "cannot start a shell inside a shell" };
  const argumentsBefore = (at: number): number => completionState(program, words.slice(0, at)).position;
  const ambiguous = STORING_COMMANDS.includes(name) ? ambiguousWord(text, argumentsBefore) : undefined;
  if (ambiguous === undefined) return { words, name };
  const literal = `'${shellText(ambiguous, "'")}'`;
  return {
    words,
    name,
    problem: `the quotes or backslashes in ${ambiguous} are ambiguous; to store them, write ${literal}`,
  };
}

/**
 * Runs one line. Ctrl-C interrupts the command's wait, or else cancels its requests. SIGTERM and SIGHUP let a
 * long-running command end its job and release its lock, and then end the shell.
 */
async function runLine(
  { again }: CommandContext,
  session: Session,
  words: readonly string[],
  readInput: () => Promise<string[]>,
): Promise<number> {
  let isLasting = false;
  let interrupt = (): void => closeClients(session);
  let wasInterrupted = false;
  let ctrlCHandler: (() => boolean) | undefined;
  const onInterrupt = (): void => {
    if (ctrlCHandler?.()) return;
    wasInterrupted = true;
    interrupt();
  };
  let stopSignal: NodeJS.Signals | undefined;
  const onStop = (signal: NodeJS.Signals): void => {
    if (signal === "SIGHUP" && isUnderNohup()) return;
    stopSignal = signal;
    wasInterrupted = true;
    interrupt();
  };
  const own: Partial<ProcessIo> = {
    async *stdin() {
      for (const line of await readInput()) yield Buffer.from(`${line}\n`);
    },
    orInterrupted: (wait, handleCtrlC) =>
      new Promise((resolve, reject) => {
        // Handle SIGTERM only once, so that a second one ends the process immediately, as it does outside the shell.
        if (!isLasting) process.once("SIGTERM", onStop).on("SIGHUP", onStop);
        isLasting = true;
        ctrlCHandler = handleCtrlC;
        interrupt = () => resolve(undefined);
        if (wasInterrupted) interrupt();
        wait.then(resolve, reject);
      }),
  };
  process.on("SIGINT", onInterrupt);
  try {
    const code = await again(words, { io: own, session });
    if (stopSignal !== undefined) throw new CommandEnd(128 + constants.signals[stopSignal]);
    return wasInterrupted ? code || ExitCode.NO : code;
  } finally {
    process.off("SIGINT", onInterrupt).off("SIGTERM", onStop).off("SIGHUP", onStop);
    // Closing the clients stops any watches and lease renewals that the command left running.
    if (isLasting) closeClients(session);
  }
}

function closeClients({ clients }: Session): void {
  for (const client of clients.values()) client.close();
  clients.clear();
}

function typedLines({ again }: CommandContext, session: Session, reader: LineReader): LineSource {
  const asking: RunAgain = (words, environment) => again(words, { ...environment, session });
  const completer: Completer = async (line) => {
    const { words, lastAt, open } = shellLine(line);
    const found = await suggest(session.program, words, asking);
    const typed = line.slice(lastAt);
    const texts =
      found === "files" ? [] : found.map((text) => typed + shellText(text.slice(words.at(-1)!.length), open));
    return [texts.length === 1 && !texts[0]!.endsWith("/") ? [`${texts[0]}${open ?? ""} `] : texts, typed];
  };
  return {
    async command() {
      const { context, server } = globalOptionsOf(session.program);
      const line = await reader.read(`${context ?? server[0]}> `, completer);
      if (line) reader.remember(line);
      return line === null ? "" : line;
    },
    async input(maxIndent) {
      const lines: string[] = [];
      for (;;) {
        const line = await reader.read("... ");
        if (line === null) throw new CommandFailure(ExitCode.NO, "nothing written: the input was cancelled");
        if (line === undefined || isEnd(line, maxIndent)) return lines;
        lines.push(line);
      }
    },
  };
}

async function scriptLines(input: AsyncIterable<Uint8Array>): Promise<LineSource> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of input) chunks.push(chunk);
  return new ScriptLines(textOfFile("standard input", Buffer.concat(chunks)));
}
