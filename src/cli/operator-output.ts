import { constants, openSync, writeSync } from "node:fs";
import { isatty } from "node:tty";

const STDERR = 2;
/** How many bytes of output may be buffered for a slow pipe before further messages are dropped. */
const WAITING_LIMIT_BYTES = 1 << 16;

/** Writes text, or returns false if the write would block. */
type TryWrite = (text: string) => boolean;

let tryWrite: TryWrite | undefined;
let missing = 0;

/**
 * Writes a line to standard error, or drops it if the reader has stalled. Node's own stream blocks on a terminal, so
 * Ctrl-S would freeze a server, and it buffers without limit for a pipe.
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

/** Returns a non-blocking terminal writer. It reopens the terminal, so that other processes keep blocking mode. */
function toTerminal(): TryWrite {
  let terminal: number;
  try {
    terminal = openSync("/dev/stderr", constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
  } catch {
    // The terminal cannot be reopened if it belongs to another user, as after su. Fall back to Node's own stream.
    return toPipe;
  }
  return (text) => {
    try {
      writeSync(terminal, text);
      return true;
    } catch {
      // Report the text as not written, because the terminal is paused (Ctrl-S) or closed.
      return false;
    }
  };
}
