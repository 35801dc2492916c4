/** Helpers for slash-separated paths. The compiler never accesses the disk, so it needs no platform-specific paths. */

/** Returns the directory of a path, or an empty string for a bare file name. */
export function directoryOf(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash === 0 ? "/" : path.slice(0, Math.max(slash, 0));
}

/** Returns the last component of a path. */
export function lastName(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/** Resolves `path` against `directory`, and normalizes `.` and `..` so that each file has one name. */
export function pathFrom(directory: string, path: string): string {
  const joined = path.startsWith("/") || directory === "" ? path : `${directory}/${path}`;
  const steps: string[] = [];
  for (const step of joined.split("/")) {
    if (step === "" || step === ".") continue;
    const isBack = step === ".." && steps.length > 0 && steps.at(-1) !== "..";
    if (isBack) steps.pop();
    else steps.push(step);
  }
  return (joined.startsWith("/") ? "/" : "") + steps.join("/");
}

/** Whether `ending` matches whole components at the end of `path`. `a/b.x` ends with `b.x`, but not with `.x`. */
export function endsWithPath(path: string, ending: string): boolean {
  return path === ending || path.endsWith(`/${ending}`);
}
