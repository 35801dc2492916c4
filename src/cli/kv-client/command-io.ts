import { describeSystemError } from "../../base/system-error.ts";
import { ExitCode } from "../exit-codes.ts";

/** Where a command writes to. */
export interface Output {
  readonly isTerminal: boolean;
  /** From now on it is a failure when the reader goes away: half of this output is of no use. */
  requireReader(): void;
  /** From now on the program goes on when this output fails: others depend on it. */
  outliveReader(): void;
  /** The output from now on reports a write that was done. If it cannot be printed, the error says so. */
  reportWrite(): void;
  /** Resolves when there is room for more. */
  write(data: string | Uint8Array): Promise<void>;
}

/** What a command sees of the process that it runs in; tests have their own. */
export interface CommandIo {
  readonly stdout: Output;
  readonly stderr: Output;
  /** Read only when asked for. */
  readonly stdin: () => AsyncIterable<Uint8Array>;
  /**
   * Resolves as `wait` does, or with undefined when the user ends the program (Ctrl-C, SIGTERM), or has done
   * so since it was first called. Before, that ends the process at once.
   */
  orInterrupted<Result>(wait: Promise<Result>): Promise<Result | undefined>;
}

const INTERRUPTS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** The streams of this process. */
export function processIo(): CommandIo {
  return {
    stdout: new StreamOutput(() => process.stdout),
    stderr: new StreamOutput(() => process.stderr),
    stdin: () => process.stdin,
    orInterrupted: interrupts(),
  };
}

/** One Ctrl-C comes twice where one `kv_client` runs another: from the terminal, and passed on. */
const ECHO_MS = 500;

/** The first of these signals is noted. A later one ends the process, as signals do by default; but no hang-up does. */
function interrupts(): CommandIo["orInterrupted"] {
  let isListening = false;
  let hasCome = false;
  let tell = (): void => {};
  const onInterrupt = (): void => {
    setTimeout(() => process.off("SIGINT", onInterrupt).off("SIGTERM", onInterrupt), ECHO_MS).unref();
    hasCome = true;
    tell();
  };
  return (wait) =>
    new Promise((resolve, reject) => {
      if (!isListening) for (const signal of INTERRUPTS) process.on(signal, onInterrupt);
      isListening = true;
      tell = () => resolve(undefined);
      if (hasCome) tell();
      wait.then(resolve, reject);
    });
}

/** Control characters that JSON.stringify leaves as they are. */
const LEFT_BY_JSON = /[\x7f-\x9f]/g;

function jsonEscape(character: string): string {
  return `\\u00${character.charCodeAt(0).toString(16)}`;
}

/** One of the process's streams, which take a good millisecond each to set up, when it is first used. */
class StreamOutput implements Output {
  private readonly open: () => NodeJS.WriteStream;
  private opened: NodeJS.WriteStream | undefined;
  private needsReader = false;
  private outlivesReader = false;
  private problem = "the output could not be written";

  constructor(open: () => NodeJS.WriteStream) {
    this.open = open;
  }

  get isTerminal(): boolean {
    return this.stream.isTTY === true;
  }

  requireReader(): void {
    this.needsReader = true;
  }

  outliveReader(): void {
    this.outlivesReader = true;
  }

  reportWrite(): void {
    this.problem = "the write was done, but its result could not be printed";
  }

  write(data: string | Uint8Array): Promise<void> {
    const shown = typeof data === "string" && this.isTerminal ? data.replace(LEFT_BY_JSON, jsonEscape) : data;
    return new Promise((resolve) => this.stream.write(shown, () => resolve()));
  }

  private get stream(): NodeJS.WriteStream {
    if (this.opened === undefined) {
      this.opened = this.open();
      this.opened.on("error", (error) => {
        if (!this.outlivesReader) onOutputError(error, this.needsReader, this.problem);
      });
    }
    return this.opened;
  }
}

/** The reader of the output may go away at any time. As a rule that ends the program without a message. */
function onOutputError(error: NodeJS.ErrnoException, needsReader: boolean, problem: string): void {
  if (error.code === "EPIPE" && !needsReader) process.exit();
  process.stderr.write(`kv_client: ${problem}: ${describeSystemError(error)}\n`);
  process.exit(ExitCode.OUTPUT_FAILED);
}
