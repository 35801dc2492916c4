/**
 * The commands that scripts run most often. They have their own, smaller bundle, which starts faster
 * (`tools/bundle.ts`).
 */
export const QUICK_COMMANDS: readonly string[] = ["get", "put", "del", "incr", "ttl", "range", "ls", "count"];

const WITH_VALUE = ["--server", "--certs", "--context", "--timeout", "--output", "-o"];

/** Returns true if the command line runs one of `QUICK_COMMANDS`, and false if it does not or that is unclear. */
export function isQuick(argv: readonly string[]): boolean {
  let at = 2;
  while (at < argv.length && WITH_VALUE.includes(argv[at]!.split("=")[0]!))
    at += argv[at]!.includes("=") ? 1 : 2;
  return QUICK_COMMANDS.includes(argv[at] ?? "");
}
