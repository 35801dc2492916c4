/** How a run of `rpcgen-ts` prints its messages, and how it ends. */
import { CommanderError } from "commander";

/** The program's standard input, output and error, which tests can replace. */
export interface RpcgenStreams {
  readonly readInput: () => Promise<Uint8Array>;
  readonly writeOutput: (text: string) => void;
  readonly writeError: (text: string) => void;
}

export const EXIT_FAILED = 1;
export const EXIT_USAGE = 2;

export const FAILED = "rpcgen-ts.failed";
const STOPPED = "rpcgen-ts.stopped";

export function warn(streams: RpcgenStreams, message: string | undefined): void {
  if (message !== undefined) streams.writeError(`rpcgen-ts: ${message}\n`);
}

/** Reports a file that cannot be read or written, and ends the program with exit code 2. */
export function stop(streams: RpcgenStreams, message: string): never {
  streams.writeError(`rpcgen-ts: ${message}\n`);
  throw new CommanderError(EXIT_USAGE, STOPPED, message);
}

/** Prints compile errors and ends with exit code 1. They start with the file's name, so the program's is omitted. */
export function fail(streams: RpcgenStreams, message: string): never {
  streams.writeError(`${message}\n`);
  throw new CommanderError(EXIT_FAILED, FAILED, message);
}
