import type { LogIndex } from "../../../raft/index.ts";

/** A bug has thrown an exception while a log entry was applied. The entry may be partly applied, so the server stops. */
export class EntryError extends Error {
  override readonly name: string = "EntryError";

  constructor(index: LogIndex, cause: unknown) {
    super(`${cause} while applying log entry ${index}`, { cause });
    if (cause instanceof Error) this.stack += `\ncaused by ${cause.stack}`;
  }
}
