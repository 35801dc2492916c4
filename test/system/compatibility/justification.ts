/** Decides whether a difference from the release may pass. No free text takes part in the decision. */
import type { AllowedChange } from "./allowed-changes.ts";
import type { TestEdit, Uncovered } from "./differences.ts";

type Edit = Pick<TestEdit, "released" | "today">;

/** A string or a regular expression with a space in it. Codes, names and numbers have none. */
const PROSE = /"[^"\n]* [^"\n]*"|(?<=[(, ])'[^'\n]* [^'\n]*'|`[^`]* [^`]*`|(?<=[(, ])\/[^/\n]* [^/\n]*\//g;
const ABOUT_A_MESSAGE = /stderr|message|warning|logged|Error[:(]|RaisesRegex/i;
/** An assertion that expects an error, or the exit code of a rejected request. */
const EXPECTS_FAILURE =
  /throws|rejects|failureOf|assertRaises|errors\.Is|\)\.error, "|\[exit 4\]|exitCode, 2\)|exits with|\/\^400 /;
/** A line with one string or one row of a list, such as a list of invalid inputs. */
const FIRST_LISTED_INPUT = /^ *(?:"[^"\n]*"|\[".*\]),\n/;
/** One or more items of a list or an object, such as `"name", ` or `, name: 1`. */
const ITEMS = /^(?:,\s*[\w"-]+(?:: [\w"-]+)?)+$|^(?:[\w"-]+(?:: [\w"-]+)?,\s*)+$/;
/** Leaves a new name out of a list that today's build has returned. */
const WITHOUT_NEW_NAME = /^\.filter\(\(name\) => name !== "\w+"\)$/;
/** Further statements that only wait for a state of the server. */
const WAITS = /^(?:\n +await (?:outliveLease|queueLength)\([^()]*\);)+$/;
const LAST_NUMBER = /[\d.]+$/;
/** An assertion about how often a client has tried to connect, or about how far waiting calls have come. */
const ABOUT_PROGRESS = /proxy\.connections|isSent\(\)|\(served, /;
const LAST_NUMBERS = /\d+(?:, \d+)*(?=\D*$)/;
/** A statement that fills a server's memory, and its repetition. */
const REPEATED_LOAD = /(await leaveReplyUnread\(server\);\s+)\1/;
/** The start of a regular expression that finds the import of a program in the text of a file in `bin/`. */
const LAUNCHER_IMPORT = /^\/(?:from |import\\\()"\\\.\\\.\\\/dist\\\/cli\\\/$/;

const SHAPES: Readonly<Record<Uncovered, (edit: Edit) => boolean>> = {
  "wording of a message": ({ released, today }) =>
    ABOUT_A_MESSAGE.test(released) &&
    !/stdout/.test(released) &&
    released.replace(PROSE, "") === today.replace(PROSE, ""),
  "call that failed and now works": ({ released, today }) =>
    EXPECTS_FAILURE.test(released) &&
    !/denied/i.test(released) &&
    (today === released.replace(FIRST_LISTED_INPUT, "") ||
      (!EXPECTS_FAILURE.test(today) && !/\[exit [1-9]/.test(today))),
  addition: ({ released, today }) =>
    (today.startsWith(released) && ITEMS.test(today.slice(released.length))) ||
    (today.startsWith(released) && WITHOUT_NEW_NAME.test(today.slice(released.length))) ||
    (today.endsWith(released) && ITEMS.test(today.slice(0, -released.length))),
  "race in a test": ({ released, today }) =>
    today.startsWith(released) && WAITS.test(today.slice(released.length)),
  "size of a data file": ({ released, today }) =>
    released.startsWith("storeBytes(") &&
    released.replace(LAST_NUMBER, "") === today.replace(LAST_NUMBER, ""),
  timing: ({ released, today }) =>
    ABOUT_PROGRESS.test(released)
      ? released.replace(LAST_NUMBERS, "") === today.replace(LAST_NUMBERS, "")
      : released === today.replace(REPEATED_LOAD, "$1"),
  "source of a launcher": ({ released, today }) =>
    LAUNCHER_IMPORT.test(released) && LAUNCHER_IMPORT.test(today),
};

/** Returns why a difference may not pass, or undefined if it may. */
export function objectionTo(
  difference: Edit & { readonly cites: string; readonly file?: string; readonly step?: string },
  allowed: Readonly<Record<string, AllowedChange>>,
): string | undefined {
  const { cites } = difference;
  if (difference.step !== undefined && (cites === "addition" || cites === "wording of a message"))
    return `a task cannot cite "${cites}"`;
  if (Object.hasOwn(SHAPES, cites))
    return SHAPES[cites as Uncovered](difference) ? undefined : `the edit is more than "${cites}"`;
  if (!Object.hasOwn(allowed, cites)) return `"${cites}" is not an allowed change`;
  const { concerns, row } = allowed[cites]!;
  const place = difference.file ?? difference.step ?? "";
  if (!concerns.test(place)) return `"${cites}" does not concern ${place}`;
  return row === undefined ? `"${cites}" has no row for the upgrade notes` : undefined;
}
