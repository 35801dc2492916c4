/** Linux keeps the path of a Unix-domain socket in 108 bytes, a zero after it included (unix(7)). */
export const UNIX_PATH_BYTES_MAX = 107;

/** What keeps a path from being that of a Unix-domain socket; undefined: nothing. */
export function unixPathProblem(path: string): string | undefined {
  if (path === "") return "the path is empty";
  if (path.startsWith("\0")) return "it has to be the path of a file, not an abstract name";
  if (path.includes("\0")) return "the path has a zero byte";
  const bytes = Buffer.byteLength(path);
  if (bytes <= UNIX_PATH_BYTES_MAX) return undefined;
  return `the path has ${bytes} bytes, ${UNIX_PATH_BYTES_MAX} is the limit`;
}

/** A path, for messages: also one that is none. */
export function showPath(path: string): string {
  return path === "" || path.includes("\0") ? JSON.stringify(path) : path;
}
