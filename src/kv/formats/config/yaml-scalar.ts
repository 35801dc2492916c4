/** Decides which type a YAML scalar has. */
import type { Scalar } from "yaml";
import type { ConfigScalar } from "./config-tree.ts";

export const STRING_TAGS: readonly string[] = ["!", "!!str"];

const NULL = /^(?:~|null|Null|NULL|)$/;
const BOOLEAN = /^(?:true|True|TRUE|false|False|FALSE)$/;
const JSON_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;

/**
 * The plain scalars that JSON lacks, and that are no strings in YAML 1.2 or in YAML 1.1 (https://yaml.org/type/). Dates are not
 * among them, because JSON can hold them only as strings. Neither are `y` and `n`, which most readers of YAML 1.1 take for strings.
 */
const OTHER_TYPES: readonly { readonly spellings: readonly RegExp[]; readonly problem: string }[] = [
  {
    spellings: [/^(?:yes|Yes|YES|no|No|NO|on|On|ON|off|Off|OFF)$/],
    problem:
      "in a list, yes, no, on and off are strings in YAML 1.2, but booleans in YAML 1.1; write true or false, or add quotes",
  },
  {
    spellings: [/^[+-]?0[0-7]+$/],
    problem:
      "in a list, a number with a leading zero is octal in YAML 1.1, so Kubernetes and Helm read 0644 as 420, but decimal in YAML 1.2; write the decimal number that you mean, or add quotes if it is text",
  },
  {
    spellings: [
      /^[+-]?(?:\d[\d_]*(?:\.[\d_]*)?|\.\d[\d_]*)(?:[eE][+-]?\d+)?$/,
      /^[+-]?0(?:b[01_]+|o[0-7]+|x[\da-fA-F_]+)$/,
      // These numbers are in base 60. An unlimited repetition could overflow the stack.
      /^[+-]?[1-9][\d_]*(?::[0-5]?\d){1,10}(?:\.[\d_]*)?$/,
      /^(?:[+-]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN))$/,
    ],
    problem:
      "in a list, a value such as +1, 09, 0x10 or 1:30 could be a number or a string; write the number as in JSON, or add quotes",
  },
];
const TAG_IN_LIST = "in a list, a value cannot have this tag; write the value as in JSON, without the tag";
/** The plain scalars that only some readers of YAML 1.1 take for a boolean or a date. */
const RARELY_TYPED =
  /^(?:[yYnN]|\d{4}-\d\d?-\d\d?(?:[Tt ]\d\d?:\d\d:\d\d(?:\.\d*)? ?(?:Z|[+-]\d\d?(?::\d\d)?)?)?)$/;

/** Whether text without quotes is a string for some readers, or has a type that JSON lacks. */
export function dependsOnReader(text: string): boolean {
  return RARELY_TYPED.test(text) || problemOf(text) !== undefined;
}

/** Whether text without quotes is no string for some reader. */
export function mayHaveType(text: string): boolean {
  return text !== "" && (NULL.test(text) || BOOLEAN.test(text) || dependsOnReader(text));
}

/** Whether a JSON number is a string in YAML 1.1, where an exponent needs a sign, and a dot before it. */
export function isStringInOldYaml(number: string): boolean {
  return /e/i.test(number) && !/\.\d+e[+-]/i.test(number);
}

function problemOf(text: string): string | undefined {
  return OTHER_TYPES.find(({ spellings }) => spellings.some((spelling) => spelling.test(text)))?.problem;
}

/** @param tag  the scalar's tag in its short form, such as `!!int` */
export function scalarOf(
  { source: text, type }: Scalar.Parsed,
  tag: string | undefined,
  line: number,
): ConfigScalar {
  const isPlain = type === "PLAIN";
  const isString = tag === undefined ? !isPlain : STRING_TAGS.includes(tag);
  if (isString) return { kind: "string", line, text, isQuoted: true };
  if (tag === "!!timestamp") return { kind: "string", line, text, isUnquoted: true };
  if ((isPlain || tag === "!!bool") && BOOLEAN.test(text)) return { kind: "boolean", line, text };
  if (isPlain && NULL.test(text)) return { kind: "null", line, text: "" };
  if (isPlain && JSON_NUMBER.test(text))
    return { kind: "number", line, text, isUnquoted: tag === undefined && isStringInOldYaml(text) };
  const typeProblem = tag === undefined ? problemOf(text) : TAG_IN_LIST;
  return { kind: "string", line, text, typeProblem, isUnquoted: dependsOnReader(text) };
}
