import { fstatSync, writeFileSync } from "node:fs";
import { Socket } from "node:net";
import { isUnderNohup } from "../../base/nohup.ts";
import { describeSystemError, isReaderGone } from "../../base/system-error.ts";
import { CommandFailure, ExitCode } from "../exit-codes.ts";

/** Standard output or standard error. */
export interface Output {
  readonly isTerminal: boolean;
  /** Resolves when there is room for more data. */
  write(data: string | Uint8Array): Promise<void>;
}

/** The streams and signals of the process. Writes reject with the system's error. Tests supply their own. */
export interface ProcessIo {
  readonly stdout: Output;
  readonly stderr: Output;
  /** Standard input is read only if this is called. */
  readonly stdin: () => AsyncIterable<Uint8Array>;
  /**
   * Resolves with the result of `wait`, or with undefined once the user has interrupted the program (Ctrl-C,
   * SIGTERM). Before the first call, those signals end the process immediately.
   *
   * @param handleCtrlC  called for each SIGINT; if it returns true, the signal does not count as an interruption
   */
  orInterrupted<Result>(wait: Promise<Result>, handleCtrlC?: () => boolean): Promise<Result | undefined>;
}

/** The streams of one command. Writes to `stderr` never reject: a lost message must not change the outcome. */
export interface CommandIo extends ProcessIo {
  readonly stdout: ResultOutput;
}

export function commandIo(io: ProcessIo): CommandIo {
  const stderr: Output = {
    get isTerminal() {
      return io.stderr.isTerminal;
    },
    write: (data) => io.stderr.write(data).catch(() => {}),
  };
  return { ...io, stdout: new ResultOutput(io.stdout), stderr };
}

/**
 * A command's standard output. If the reader closes the pipe, as `head` does, further output is discarded and the
 * command continues to its own exit code. Any other write error fails the command.
 */
export class ResultOutput implements Output {
  /** The reader has closed the pipe. A command that only prints should stop. */
  isClosed: boolean = false;
  private readonly output: Output;
  private needsReader = false;
  private problem = "the output could not be written";

  constructor(output: Output) {
    this.output = output;
  }

  get isTerminal(): boolean {
    return this.output.isTerminal;
  }

  /** Makes a closed pipe a failure, for output that is only useful if all of it arrives. */
  requireReader(): void {
    this.needsReader = true;
  }

  /** Records that the store was changed, so that an output error does not lead the user to repeat the change. */
  reportWrite(): void {
    this.problem = "the write was done, but its result could not be printed";
  }

  /** Rejects with a `CommandFailure` if the data cannot be written. */
  async write(data: string | Uint8Array): Promise<void> {
    try {
      await this.output.write(data);
    } catch (error) {
      if (!isReaderGone(error) || this.needsReader)
        throw new CommandFailure(ExitCode.OUTPUT_FAILED, `${this.problem}: ${describeSystemError(error)}`);
      this.isClosed = true;
    }
  }
}

export function processIo(): ProcessIo {
  if (isUnderNohup()) process.on("SIGHUP", () => {});
  return {
    stdout: new StreamOutput(() => process.stdout),
    stderr: new StreamOutput(() => process.stderr),
    stdin: standardInput,
    orInterrupted: interrupts(),
  };
}

/** Returns standard input. Throws for a directory or block device, which Node would treat as an empty stream. */
function standardInput(): AsyncIterable<Uint8Array> {
  const stats = fstatSync(0);
  if (stats.isDirectory() || stats.isBlockDevice())
    throw new CommandFailure(
      ExitCode.USAGE,
      "standard input is a directory or a block device; use a file or a pipe",
    );
  return process.stdin;
}

const INTERRUPTS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/**
 * Two interrupts within this time count as one. When one `kv_client` runs another, the child gets each Ctrl-C twice:
 * from the terminal and from the parent.
 */
const ECHO_MS = 500;

/** Implements `orInterrupted`. The first signal interrupts the wait. A later SIGINT or SIGTERM ends the process. */
function interrupts(): ProcessIo["orInterrupted"] {
  let isListening = false;
  let wasInterrupted = false;
  let endWait = (): void => {};
  let ctrlCHandler: (() => boolean) | undefined;
  const onInterrupt = (signal: NodeJS.Signals): void => {
    if (signal === "SIGHUP" && isUnderNohup()) return;
    if (signal === "SIGINT" && ctrlCHandler?.()) return;
    setTimeout(() => process.off("SIGINT", onInterrupt).off("SIGTERM", onInterrupt), ECHO_MS).unref();
    wasInterrupted = true;
    endWait();
  };
  return (wait, handleCtrlC) =>
    new Promise((resolve, reject) => {
      if (!isListening) for (const signal of INTERRUPTS) process.on(signal, onInterrupt);
      isListening = true;
      ctrlCHandler = handleCtrlC;
      endWait = () => resolve(undefined);
      if (wasInterrupted) endWait();
      wait.then(resolve, reject);
    });
}

/** Matches the control characters that JSON.stringify does not escape, so that they can be escaped for a terminal. */
const LEFT_BY_JSON = /[\x7f-\x9f]/g;

function jsonEscape(character: string): string {
  return `\\u00${character.charCodeAt(0).toString(16)}`;
}

type StandardStream = NodeJS.WriteStream & { readonly fd: number };

/** A standard stream of the process. It is opened on first use, because that takes about a millisecond. */
class StreamOutput implements Output {
  private readonly open: () => StandardStream;
  private opened: StandardStream | undefined;

  constructor(open: () => StandardStream) {
    this.open = open;
  }

  get isTerminal(): boolean {
    return this.stream.isTTY === true;
  }

  async write(data: string | Uint8Array): Promise<void> {
    const { fd } = this.stream;
    // Write to a file directly, because Node's stream ignores a short write, which is the first sign of a full disk.
    if (!(this.stream instanceof Socket)) return writeFileSync(fd, data);
    const shown = typeof data === "string" && this.isTerminal ? data.replace(LEFT_BY_JSON, jsonEscape) : data;
    return new Promise((resolve, reject) => {
      this.stream.write(shown, (error) => (error ? reject(error) : resolve()));
    });
  }

  private get stream(): StandardStream {
    // Ignore "error" events, because each error also reaches the callback of the write that failed.
    this.opened ??= this.open().on("error", () => {});
    return this.opened;
  }
}
