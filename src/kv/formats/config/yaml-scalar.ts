/** Decides which type a YAML scalar has in the JSON that stores a list. */
import type { Scalar } from "yaml";
import type { ConfigScalar } from "./config-tree.ts";

export const STRING_TAGS: readonly string[] = ["!", "!!str"];

const NULL = /^(?:~|null|Null|NULL|)$/;
const BOOLEAN = /^(?:true|True|TRUE|false|False|FALSE)$/;
const JSON_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;

/** The plain scalars that JSON lacks, but that are no strings in YAML 1.2 or in YAML 1.1 (https://yaml.org/type/). */
const OTHER_TYPES: readonly { readonly spellings: readonly RegExp[]; readonly warning: string }[] = [
  {
    spellings: [/^(?:y|Y|yes|Yes|YES|n|N|no|No|NO|on|On|ON|off|Off|OFF)$/],
    warning:
      "in a list, words such as yes, no, on and off are stored as strings, but YAML 1.1 reads them as booleans (write true or false, or add quotes)",
  },
  {
    spellings: [
      /^[+-]?(?:\d[\d_]*(?:\.[\d_]*)?|\.\d[\d_]*)(?:[eE][+-]?\d+)?$/,
      /^[+-]?0(?:b[01_]+|o[0-7]+|x[\da-fA-F_]+)$/,
      // These numbers are in base 60. An unlimited repetition could overflow the stack.
      /^[+-]?[1-9][\d_]*(?::[0-5]?\d){1,10}(?:\.[\d_]*)?$/,
      /^(?:[+-]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN))$/,
    ],
    warning:
      "in a list, numbers such as +1, 007, 0x10 and 1:30 are stored as strings (write them as in JSON, or add quotes)",
  },
  {
    spellings: [/^\d{4}-\d\d-\d\d(?:[Tt ]\d\d?:\d\d:\d\d[\d.:Z +-]*)?$/],
    warning: "in a list, dates are stored as strings (add quotes if that is intended)",
  },
];
const IGNORED_TAG =
  "in a list, values are stored as strings despite their tags (write them as in JSON, without a tag)";

/** @param tag  the scalar's tag in its short form, such as `!!int` */
export function scalarOf(
  { source: text, type }: Scalar.Parsed,
  tag: string | undefined,
  line: number,
): ConfigScalar {
  const isPlain = type === "PLAIN";
  const isString = tag === undefined ? !isPlain : STRING_TAGS.includes(tag);
  if (isString) return { kind: "string", line, text };
  if ((isPlain || tag === "!!bool") && BOOLEAN.test(text)) return { kind: "boolean", line, text };
  if (isPlain && NULL.test(text)) return { kind: "null", line, text: "" };
  if (isPlain && JSON_NUMBER.test(text)) return { kind: "number", line, text };
  if (tag !== undefined) return { kind: "string", line, text, typeWarning: IGNORED_TAG };
  const otherType = OTHER_TYPES.find(({ spellings }) => spellings.some((spelling) => spelling.test(text)));
  return { kind: "string", line, text, typeWarning: otherType?.warning };
}
