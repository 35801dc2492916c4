import { CommanderError } from "commander";

/** An error that ends `rpcinfo-ts` with a one-line message. */
export class RpcinfoFailure extends Error {
  override readonly name: string = "RpcinfoFailure";
}

/** Creates the error for an invalid command line. */
export function usageError(problem: string): CommanderError {
  return new CommanderError(1, "rpcinfo-ts.usage", problem);
}
