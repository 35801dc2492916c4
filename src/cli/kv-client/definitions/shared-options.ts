import { InvalidArgumentError } from "commander";
import { KV_LEASE_MAX_MS, KV_LEASE_MIN_MS } from "../../../kv/gen/kv.ts";
import { durationParser, integerParser } from "../arguments/option-values.ts";
import { Option } from "../arguments/typed-commander.ts";

export function revisionOption(): Option<"--revision <revision>", number> {
  return new Option("--revision <revision>", "read the store as it was at this revision").argParser(
    integerParser(1),
  );
}

export function serializableOption(): Option<"--serializable"> {
  return new Option(
    "--serializable",
    "read from a single server: faster and works without a quorum, but may return stale data",
  );
}

export function withoutLocksOption(): Option<"--without-locks"> {
  return new Option("--without-locks", "leave out the keys of locks and elections");
}

export function excludeOption(text: string): Option<"--exclude <pattern>", readonly string[]> {
  const description = `${text}, such as '*.bak' or tmp/; can be repeated`;
  return new Option("--exclude <pattern>", description).argParser(collectPatterns);
}

function collectPatterns(pattern: string, earlier: readonly string[] = []): readonly string[] {
  // Reject `[abc]` and `{a,b}`. They would be matched literally, and so not exclude the keys that the user meant.
  if (/\[.+\]|\{.*,.*\}/.test(pattern))
    throw new InvalidArgumentError(
      "The only wildcards are * and ?. Repeat --exclude for alternatives, or write ? to match a bracket or a brace.",
    );
  return [...earlier, pattern];
}

export function diffOption(): Option<"--diff"> {
  return new Option("--diff", "with --dry-run, print the old and new values as a unified diff");
}

export function exitCodeOption(): Option<"--exit-code"> {
  return new Option("--exit-code", "with --dry-run, exit with 1 if any key would change");
}

export function ifRevisionOption(): Option<"--if-revision <revision>", number> {
  const text =
    "compare-and-swap: write only if the key was last changed at this revision; 0 means that the key must not exist";
  return new Option("--if-revision <revision>", text).argParser(integerParser(0));
}

export const parseTtl: (text: string) => number = durationParser(KV_LEASE_MIN_MS, KV_LEASE_MAX_MS);

export function ttlOption(text: string): Option<"--ttl <time>", number, number> {
  return new Option("--ttl <time>", text).argParser(parseTtl).default(10_000, "10s");
}
