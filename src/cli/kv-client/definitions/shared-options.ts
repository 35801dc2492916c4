import { InvalidArgumentError } from "commander";
import { DEFAULT_TTL_MS } from "../../../kv/client/policy.ts";
import type { ConventionName } from "../../../kv/document/conventions.ts";
import type { DocumentValue } from "../../../kv/document/document.ts";
import { parseTtl } from "../arguments/option-values.ts";
import { Option } from "../arguments/typed-commander.ts";
import { type RevisionOrTime, revisionOrTimeParser } from "../time/time-text.ts";

/** The paragraph that explains times in the help of a command. */
export const REVISION_OR_TIME =
  'A revision can also be given as a time: a duration such as 1h or "10m ago", a local time such as 09:00 or "2026-12-28 09:00", or RFC 3339. A bare number is always a revision.';

export function conventionOption(): Option<"--convention <name>", ConventionName> {
  return new Option(
    "--convention <name>",
    "give variables the names, lists and nulls that this framework reads (default: plain)",
  ).choices(["plain", "dotnet", "spring", "pydantic"] as const);
}

export function revisionOption(
  text: string = 'read the store as it was at this revision or time, such as "10m ago" or "2026-12-28 09:00"',
): Option<"--at, --revision <revision>", RevisionOrTime> {
  return new Option("--at, --revision <revision>", text).argParser(revisionOrTimeParser(1));
}

export function serializableOption(): Option<"--serializable"> {
  return new Option(
    "--serializable",
    "read from a single server: faster and works without a quorum, but may return stale data",
  );
}

export function withLocksOption(): Option<"--with-locks"> {
  return new Option("--with-locks", "include the keys of locks and elections").conflicts("withoutLocks");
}

export function withoutLocksOption(
  description: string = "leave out the keys of locks and elections, which is the default",
): Option<"--without-locks"> {
  return new Option("--without-locks", description);
}

export function excludeOption(text: string): Option<"--exclude <pattern>", readonly string[]> {
  const description = `${text}, such as '*.bak' or tmp/; can be repeated`;
  return new Option("--exclude <pattern>", description).argParser(collectPatterns);
}

export function excludeOptionalOption(): Option<"--exclude-optional <pattern>", readonly string[]> {
  const description = "like --exclude, for a pattern that need not match any key";
  return new Option("--exclude-optional <pattern>", description).argParser(collectPatterns);
}

function collectPatterns(pattern: string, earlier: readonly string[] = []): readonly string[] {
  if (pattern === "") throw new InvalidArgumentError("The pattern must not be empty.");
  // Reject `[abc]` and `{a,b}`. They would be matched literally, and so not exclude the keys that the user meant.
  if (/\[.+\]|\{.*,.*\}/.test(pattern))
    throw new InvalidArgumentError(
      "The only wildcards are * and ?. Repeat --exclude for alternatives, or write ? to match a bracket or a brace.",
    );
  return [...earlier, pattern];
}

export function rawPrefixOption(): Option<"--raw-prefix"> {
  return new Option(
    "--raw-prefix",
    "use a prefix as it is written, even if cfg reaches both cfg/ and cfg-dev/",
  );
}

export function strictOption(): Option<"--strict"> {
  return new Option("--strict", "accepted for older scripts; a doubtful change is always refused");
}

export function fallbackFileOption(): Option<"--fallback-file <file>"> {
  return new Option(
    "--fallback-file <file>",
    "keep the last valid document in this private file, and start from it during an outage",
  );
}

export function diffOption(): Option<"--diff"> {
  return new Option("--diff", "with --dry-run, print the old and new values as a unified diff");
}

export function exitCodeOption(): Option<"--exit-code"> {
  return new Option("--exit-code", "with --dry-run, exit with 1 if any key differs");
}

export function ifRevisionOption(): Option<"--if-revision <revision>", RevisionOrTime> {
  const text =
    "compare-and-swap: write only if the key was last changed at this revision, or has not changed since this time; 0 means that the key must not exist";
  return new Option("--if-revision <revision>", text).argParser(revisionOrTimeParser(0));
}

export function ttlOption(text: string): Option<"--ttl <time>", number, number> {
  return new Option("--ttl <time>", text).argParser(parseTtl).default(DEFAULT_TTL_MS, "10s");
}

export function typeOption(): Option<"--type <type>", DocumentValue["kind"]> {
  const types = ["string", "number", "boolean", "null", "json"] as const;
  const description =
    "the value's type in a document; without it, a string that a file had in quotes stays a string";
  return new Option("--type <type>", description).choices(types);
}
