/** Reads `$NAME`, `${NAME}` and `$$` in a `.env` file. Docker Compose expands them, but `docker run` and `dotenv` do not. */
import { LineError } from "../line-error.ts";
import type { References } from "./config-options.ts";
import { quoteName } from "./config-tree.ts";
import type { SizeBudget } from "./limits.ts";

/** Matches an escape, `$$`, or a reference with or without braces. */
const SPECIAL = /\\.|\$\$|\$\{[\p{L}_][^}]*\}?|\$[\p{L}_][\p{L}\d_]*/gsu;
const BRACED = /^\$\{(?<name>[\p{L}\d_]+)(?:(?<operator>:?-)(?<fallback>[^$\\]*))?\}$/u;
/** The escapes in double quotes. Any other backslash is ordinary text. */
const ESCAPES: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", '"': '"', "\\": "\\", $: "$" };

/** A value without quotes or in double quotes, as the file has it. */
export interface WrittenValue {
  readonly name: string;
  readonly line: number;
  readonly text: string;
  readonly hasEscapes: boolean;
}

/**
 * Resolves the escapes and references of a value.
 * @param earlier  the values of earlier lines and layers. The environment is never read, so a file means the same on every machine.
 * @throws LineError, whose message has no part of the value, because a password can look like a reference
 */
export function resolveValue(
  { name, line, text, hasEscapes }: WrittenValue,
  references: References | undefined,
  earlier: ReadonlyMap<string, string>,
  budget: SizeBudget,
): string {
  const subject = `the value of ${quoteName(name)}`;
  return text.replace(SPECIAL, (special) => {
    const isEscape = special.startsWith("\\");
    if (isEscape && hasEscapes) return ESCAPES[special[1]!] ?? special;
    if (references === "text" || (isEscape && special !== "\\$")) return special;
    if (references === undefined) {
      if (isProbablyText(special, earlier)) return special;
      throw new LineError(
        line,
        `${subject} has a $ that some programs expand, and others keep`,
        "chooseReferences",
      );
    }
    const expanded = isEscape || special === "$$" ? "$" : expand(special, earlier, subject, line);
    budget.addText(expanded, line);
    return expanded;
  });
}

/** Many passwords contain a `$`. Without braces, only a name in capitals or one of the file is likely to be a reference. */
function isProbablyText(special: string, earlier: ReadonlyMap<string, string>): boolean {
  return /^\$[\p{L}_]/u.test(special) && /\p{Ll}/u.test(special) && !earlier.has(special.slice(1));
}

function expand(
  reference: string,
  earlier: ReadonlyMap<string, string>,
  subject: string,
  line: number,
): string {
  const parts = reference.startsWith("${") ? BRACED.exec(reference)?.groups : { name: reference.slice(1) };
  if (parts === undefined)
    throw new LineError(
      line,
      `${subject} has an unsupported reference; write \${NAME}, \${NAME:-default} or \${NAME-default}, with plain text as the default`,
    );
  const { name, operator, fallback }: Partial<Record<string, string>> = parts;
  const value = earlier.get(name!);
  const expanded = value === undefined || (value === "" && operator === ":-") ? fallback : value;
  if (expanded !== undefined) return expanded;
  throw new LineError(
    line,
    `${subject} refers to a name that no earlier line or file sets; set it there, or write $$ if the $ is text`,
  );
}
