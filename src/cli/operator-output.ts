import { constants, openSync, writeSync } from "node:fs";
import { isatty } from "node:tty";

const STDERR = 2;
/** How many bytes may wait for the reader of a pipe. */
const WAITING_LIMIT_BYTES = 1 << 16;

/** Writes a text, or returns false where that would take waiting. */
type TryWrite = (text: string) => boolean;

let tryWrite: TryWrite | undefined;
let missing = 0;

/**
 * Writes a line to standard error, or drops it if nobody reads. Node would wait for a terminal, so Ctrl-S
 * would stop a whole server, and would keep in memory what a pipe does not take.
 */
export function sayLine(line: string): void {
  tryWrite ??= isatty(STDERR) ? toTerminal() : toPipe;
  const gap =
    missing === 0 ? "" : `(${missing} lines are missing here because standard error was not being read)\n`;
  if (tryWrite(`${gap}${line}\n`)) missing = 0;
  else missing += 1;
}

function toPipe(text: string): boolean {
  const { stderr } = process;
  if (stderr.writableLength > WAITING_LIMIT_BYTES) return false;
  stderr.write(text);
  return true;
}

/** The terminal is opened again without waiting, so that the other processes that share it still wait. */
function toTerminal(): TryWrite {
  let terminal: number;
  try {
    terminal = openSync("/dev/stderr", constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
  } catch {
    // The terminal belongs to another user (su).
    return toPipe;
  }
  return (text) => {
    try {
      writeSync(terminal, text);
      return true;
    } catch {
      // The terminal is on hold, or was closed.
      return false;
    }
  };
}
