/**
 * Scripts run these by the thousand, so they have a bundle without the other commands, which starts sooner
 * (`tools/bundle.ts`).
 */
export const QUICK_COMMANDS: readonly string[] = ["get", "put", "del", "incr", "ttl", "range", "ls", "count"];

const WITH_VALUE = ["--server", "--certs", "--context", "--timeout", "--output", "-o"];

/** In doubt it is not. */
export function isQuick(argv: readonly string[]): boolean {
  let at = 2;
  while (at < argv.length && WITH_VALUE.includes(argv[at]!.split("=")[0]!))
    at += argv[at]!.includes("=") ? 1 : 2;
  return QUICK_COMMANDS.includes(argv[at] ?? "");
}
