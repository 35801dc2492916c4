/** Linux stores the path of a Unix-domain socket in 108 bytes, including the terminating zero (unix(7)). */
export const UNIX_PATH_BYTES_MAX = 107;

/** Why a path is invalid for a Unix-domain socket; undefined if it is valid. */
export function unixPathProblem(path: string): string | undefined {
  if (path === "") return "the path is empty";
  if (path.startsWith("\0")) return "it has to be the path of a file, not an abstract name";
  if (path.includes("\0")) return "the path has a zero byte";
  const bytes = Buffer.byteLength(path);
  if (bytes <= UNIX_PATH_BYTES_MAX) return undefined;
  return `the path has ${bytes} bytes, ${UNIX_PATH_BYTES_MAX} is the limit`;
}

/** Formats a path for messages, even an invalid one. */
export function showPath(path: string): string {
  return path === "" || path.includes("\0") ? JSON.stringify(path) : path;
}
