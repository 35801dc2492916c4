/*
 * This folder has small, general helpers that all layers may use, such as error descriptions, debug logging and option
 * merging. Start reading at `errnoOf` in this file; each other file can be read on its own.
 */

/**
 * The errno for "disk quota exceeded" on Linux, and on macOS and the BSDs. Reading it from `node:os` would slow down
 * every `kv_client` start.
 */
const EDQUOT = process.platform === "linux" ? 122 : 69;

/** Readable descriptions of the errno codes that are common in network and file I/O. */
const MEANINGS: Readonly<Record<string, string>> = {
  EACCES: "permission denied",
  EADDRINUSE: "address already in use",
  EADDRNOTAVAIL: "no such address on this machine",
  EAI_AGAIN: "the name could not be looked up now",
  EAI_FAIL: "the name could not be looked up",
  ECONNABORTED: "connection aborted",
  ECONNREFUSED: "connection refused",
  ECONNRESET: "connection reset by peer",
  EDQUOT: "disk quota exceeded",
  EHOSTUNREACH: "host unreachable",
  EMFILE: "too many open files",
  ENETDOWN: "network down",
  ENETUNREACH: "network unreachable",
  ENFILE: "too many open files in the system",
  ENOENT: "no such file or directory",
  ENOSPC: "no space left on device",
  ENOTFOUND: "no such host",
  EPIPE: "connection closed by peer",
  ETIMEDOUT: "timed out",
};

/** Returns the error that began a failure, if the disposal of a resource has then failed too. */
export function firstError(error: unknown): unknown {
  return error instanceof SuppressedError ? firstError(error.suppressed) : error;
}

/** The errno code of an error from Node, e.g. `ECONNREFUSED`; undefined when it carries none. */
export function errnoOf(error: unknown): string | undefined {
  if (!Error.isError(error)) return undefined;
  if (error instanceof SuppressedError) return errnoOf(firstError(error));
  // Recognise EDQUOT by its number, because Node.js has no name for it.
  if ("errno" in error && error.errno === -EDQUOT) return "EDQUOT";
  const code: unknown = "code" in error ? error.code : undefined;
  if (typeof code === "string") return code;
  // For an AggregateError, as when every address of a host name fails, return the code of the first inner error.
  return "errors" in error && Array.isArray(error.errors) ? errnoOf(error.errors[0]) : undefined;
}

/** Whether a write failed because the reader closed its end. A parent such as Node.js uses a socket instead of a pipe. */
export function isReaderGone(error: unknown): boolean {
  const errno = errnoOf(error);
  return errno === "EPIPE" || errno === "ECONNRESET";
}

/** One line about an error from Node: its meaning and its code, e.g. `connection refused (ECONNREFUSED)`. */
export function describeSystemError(failure: unknown): string {
  const error = firstError(failure);
  const errno = errnoOf(error);
  if (errno !== undefined && Object.hasOwn(MEANINGS, errno)) return `${MEANINGS[errno]} (${errno})`;
  return Error.isError(error) && error.message !== "" ? error.message : String(errno ?? error);
}
