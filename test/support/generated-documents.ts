/** Generates documents whose names and strings are easy to misread. */
import fc from "./fast-check.ts";

const LOOKALIKES = [
  ...[
    "",
    " ",
    "true",
    "False",
    "null",
    "~",
    "no",
    "On",
    "y",
    "1.10",
    "007",
    "0x10",
    "1e3",
    "e5",
    "-0",
    "22:22",
    ".inf",
  ],
  ...[
    "2026-01-02",
    "[]",
    "{}",
    '["a"]',
    '{"a":1}',
    "[a",
    "#fff",
    "a #b",
    "a: b",
    "a:",
    "- a",
    "*a",
    "<<",
    "=",
    "---",
  ],
  ...[
    "// a",
    "a /* b",
    "it's",
    '"',
    "\\",
    "$HOME",
    "$$",
    "a\nb",
    "a\n",
    "a\n\n",
    "a\n  b\n\nc",
    " a\nb",
    "a\r\n",
  ],
  ...["a\n ", "a\n\tb", "\u0085", "\u2028", "\ufeff", "\u00a0a", "__proto__", "x".repeat(1_100)],
];

export const anyText: fc.Arbitrary<string> = fc.oneof(
  fc.constantFrom(...LOOKALIKES),
  fc.string({ unit: fc.constantFrom(..."ab1 \n\t:#-/'\"\\$.,"), maxLength: 8 }),
  fc.string({ unit: "binary", maxLength: 4 }),
);

/** A name with a slash starts with its own word, so that it cannot collide with a nested map. */
const anyName = fc.oneof(
  fc.constantFrom("a", "b", "c.d", "80", "example.com/port", "path/{id}/"),
  fc.constantFrom(...LOOKALIKES.filter((text) => !text.includes("/") && text.length < 100)),
);

const { map } = fc.letrec<{ map: Record<string, unknown>; value: unknown }>((tie) => ({
  map: fc.dictionary(anyName, tie("value"), { maxKeys: 4, noNullPrototype: true }),
  value: fc.oneof(
    { maxDepth: 3 },
    fc.oneof({ arbitrary: anyText, weight: 3 }, fc.constantFrom(null, true, false, 0, -1.5, 80)),
    fc.array(tie("value"), { maxLength: 3 }),
    tie("map"),
  ),
}));

/** Its top level has no empty name, whose key would be the prefix alone. */
export const anyDocument: fc.Arbitrary<Record<string, unknown>> = map.filter(
  (document) => Object.keys(document).length > 0 && !("" in document),
);
