import type { Command } from "commander";
import { CommandEnd, CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext, RunAgain, Session } from "../command-context.ts";
import type { CommandIo } from "../command-io.ts";
import { type Completer, LineReader } from "../shell/line-reader.ts";
import { shellLine, shellText } from "../shell/shell-words.ts";
import { suggest } from "../shell/suggestions.ts";
import { textOfFile } from "../txn/words.ts";

/** The next line; undefined: there is none. Of a command's input, null: the user has given up. */
type NextLine = (isInput: boolean) => Promise<string | null | undefined>;

export async function shell(context: CommandContext, _options: object, command: Command): Promise<void> {
  const session: Session = { program: command.parent!, clients: new Map() };
  const input: AsyncIterable<Uint8Array> & { readonly isTTY?: boolean } = context.io.stdin();
  const isTyped = input.isTTY === true;
  const next = isTyped ? typedLines(context, session) : await linesOf(input);
  try {
    for (let line = await next(false); line !== undefined; line = await next(false)) {
      if (line === null || /^\s*(#|$)/.test(line)) continue;
      const { words, open } = shellLine(line.replace(/^\s*kv_client\s/, "").trimEnd());
      if (words[0] === "exit" || words[0] === "quit") return;
      const problem =
        open === undefined ? words[0] === "shell" && "this is a shell already" : `a ${open} is missing`;
      if (problem) await context.note(problem);
      const code = problem ? ExitCode.USAGE : await runLine(context, session, words, next);
      if (code !== 0 && !isTyped) throw new CommandEnd(code);
    }
  } finally {
    closeClients(session);
  }
}

/** Ctrl-C ends what the command waits for, or else its calls. */
async function runLine(
  { io, again }: CommandContext,
  session: Session,
  words: readonly string[],
  next: NextLine,
): Promise<number> {
  let isLasting = false;
  let interrupt = (): void => closeClients(session);
  let wasInterrupted = false;
  const onInterrupt = (): void => {
    wasInterrupted = true;
    interrupt();
  };
  const own: CommandIo = {
    ...io,
    async *stdin() {
      for (
        let line = await next(true);
        line !== undefined && line?.trim() !== "end";
        line = await next(true)
      ) {
        if (line === null) throw new CommandFailure(ExitCode.NO, "nothing written");
        yield Buffer.from(`${line}\n`);
      }
    },
    orInterrupted: (wait) =>
      new Promise((resolve, reject) => {
        isLasting = true;
        interrupt = () => resolve(undefined);
        if (wasInterrupted) interrupt();
        wait.then(resolve, reject);
      }),
  };
  process.on("SIGINT", onInterrupt);
  try {
    const code = await again(words, { io: own, session });
    return wasInterrupted ? code || ExitCode.NO : code;
  } finally {
    process.off("SIGINT", onInterrupt);
    // Watches and renewals end with their client.
    if (isLasting) closeClients(session);
  }
}

function closeClients({ clients }: Session): void {
  for (const client of clients.values()) client.close();
  clients.clear();
}

function typedLines({ options, again }: CommandContext, session: Session): NextLine {
  const reader = new LineReader();
  const asking: RunAgain = (words, environment) => again(words, { ...environment, session });
  const completer: Completer = async (line) => {
    const { words, lastAt, open } = shellLine(line);
    const found = await suggest(session.program, words, asking);
    const typed = line.slice(lastAt);
    const texts =
      found === "files" ? [] : found.map((text) => typed + shellText(text.slice(words.at(-1)!.length), open));
    return [texts.length === 1 && !texts[0]!.endsWith("/") ? [`${texts[0]}${open ?? ""} `] : texts, typed];
  };
  return async (isInput) => {
    if (isInput) return reader.read("... ");
    const line = await reader.read(`${options.context ?? options.server[0]}> `, completer);
    if (line) reader.remember(line);
    return line;
  };
}

async function linesOf(input: AsyncIterable<Uint8Array>): Promise<NextLine> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of input) chunks.push(chunk);
  const lines = textOfFile("standard input", Buffer.concat(chunks))
    .split(/\r\n|\r|\n/)
    .values();
  return async () => lines.next().value;
}
