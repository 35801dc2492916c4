/** Macros stand for the same here as for the preprocessor that stock rpcgen runs. */
import { spawnSync } from "node:child_process";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Limits } from "../../../src/rpcgen/preprocess/limits.ts";
import { PREDEFINED } from "../../../src/rpcgen/preprocess/predefined.ts";
import { preprocess } from "../../../src/rpcgen/preprocess/preprocessor.ts";
import { Report } from "../../../src/rpcgen/report.ts";
import { Source } from "../../../src/rpcgen/source.ts";
import { Lexer } from "../../../src/rpcgen/syntax/lexer.ts";
import type { Token } from "../../../src/rpcgen/syntax/token.ts";
import fc from "../../support/fast-check.ts";
import { testThatNeeds } from "../../support/needs.ts";

const FILES = 300;
const CONDITIONS = 2000;
/** A mistake in a macro ends in an error on both sides; so many files at least must have none. */
const SOUND_FILES_MIN = 100;

function cpp(text: string, ...flags: string[]): string | undefined {
  const { status, stdout, error } = spawnSync("cpp", ["-w", ...flags], { input: text, encoding: "utf8" });
  if (error !== undefined) throw error;
  return status === 0 ? stdout : undefined;
}

const LACK =
  spawnSync("cpp", ["--version"]).status === 0 ? undefined : "a program is missing: apt install cpp";

/** Without the blanks in texts: where a macro stood for nothing, GNU C may have one more. */
function words(tokens: readonly Token[]): string {
  return tokens.map(({ kind, text }) => (kind === "text" ? text.replaceAll(" ", "") : text)).join(" ");
}

function wordsOfCpp(text: string): string | undefined {
  const output = cpp(text, "-P");
  return output && words(new Lexer(new Source(output), new Report(), "line").rest());
}

/** undefined: there are errors. */
function ownWords(text: string): string | undefined {
  const report = new Report();
  const host = { find: () => [], imported: () => undefined };
  const { tokens } = preprocess(new Source(text), {}, host, new Limits(), report);
  if (report.diagnostics.length > 0) return undefined;
  return words(tokens.slice(0, -1));
}

/** Names, parentheses and commas in any order, and uses of macros in uses of macros. */
const { text: anyText } = fc.letrec<{ text: string }>((tie) => ({
  text: fc.oneof(
    { depthSize: "small" },
    fc.constantFrom("f", "g", "h", "A", "B", "t", "( ", "t)", ",", "()"),
    fc
      .tuple(fc.constantFrom("f", "g", "h", "f ", "A", "t"), fc.array(tie("text"), { maxLength: 2 }))
      .map(([name, values]) => `${name}(${values.join(", ")})`),
    fc.tuple(tie("text"), fc.constantFrom("", " ", "\n"), tie("text")).map((parts) => parts.join("")),
  ),
}));

const HEADS: readonly (readonly [head: string, ...parameters: string[]])[] = [
  ["f(x)", "x"],
  ["f(x, y)", "x", "y"],
  ["f(x, ...)", "x", "__VA_ARGS__"],
  ["g(x)", "x"],
  ["g(x...)", "x"],
  ["h()"],
  ["h(...)", "__VA_ARGS__"],
  ["A"],
  ["B"],
  ["f"],
];

const definition = fc.constantFrom(...HEADS).chain(([head, ...parameters]) => {
  const uses = parameters.flatMap((name) =>
    [name, `#${name}`, `${name}##_`, `A ## ${name}`, `, ## ${name}`, `${name}(${name})`, `f(${name})`].concat(
      `${name}##${parameters[0]}`,
    ),
  );
  const word = fc.oneof(fc.constantFrom("A##B", ...uses), anyText);
  return fc
    .array(word, { maxLength: 4 })
    .map((body) => `#define ${head} ${body.join(" ").replaceAll("\n", " ")}`);
});

const file = fc
  .tuple(
    fc.array(definition, { minLength: 3, maxLength: 7 }),
    fc.array(anyText, { minLength: 1, maxLength: 3 }),
  )
  .map((parts) => `${parts.flat().join("\n")}\n`);

testThatNeeds(LACK, "any macros make the same tokens, and the same files have errors", async () => {
  let sound = 0;
  const isSame = (text: string): void => {
    const own = ownWords(text);
    assert.is(own, wordsOfCpp(text), text);
    if (own !== undefined) sound += 1;
  };
  await fc.assert(fc.property(file, isSame), { numRuns: FILES });
  assert.ok(sound >= SOUND_FILES_MIN, `${sound} files without errors`);
});

const condition = fc.letrec<{ any: string }>((tie) => ({
  any: fc.oneof(
    { depthSize: "small" },
    fc.constantFrom("0", "1", "2u", "3", "0u", "7UL", "0x8000000000000000", "'a'", "NONE", "__CHAR_BIT__"),
    fc.tuple(fc.constantFrom("-", "~", "!", "+"), tie("any")).map(([sign, value]) => `${sign}(${value})`),
    fc
      .tuple(tie("any"), fc.constantFrom("/ 2", "/ 3u", "% 5", "% 4u", "<< 2", ">> 1u", ">> 3"))
      .map(([value, change]) => `((${value}) ${change})`),
    fc
      .tuple(
        tie("any"),
        fc.constantFrom(..."< > <= >= == != + - * & | ^ && ||".split(" "), "? 1u :", "? -1 :"),
        tie("any"),
      )
      .map(([left, operator, right]) => `(${left} ${operator} ${right})`),
  ),
})).any;

testThatNeeds(LACK, "any #if takes the same branch, also with unsigned numbers", async () => {
  const conditions = await fc.sample(condition, { numRuns: CONDITIONS });
  const text = conditions.map((each, index) => `#if ${each}\nc${index}\n#endif\n`).join("");
  const taken = (words = ""): string[] => words.split(" ").map((word) => conditions[Number(word.slice(1))]!);
  assert.equal(taken(ownWords(text)), taken(wordsOfCpp(text)));
});

testThatNeeds(LACK, "what is defined before a file begins has the same value there", () => {
  const isVersion = (name: string): boolean => /^__(GNUC|STDC_VERSION)/.test(name);
  const isOfProcessor = (name: string): boolean => /x86_64|amd64/.test(name);
  const lines = Object.entries(PREDEFINED)
    .filter(([name]) => process.arch === "x64" || !isOfProcessor(name))
    .map(
      ([name, value]) =>
        `#if !defined(${name}) || ${name} != ${isVersion(name) ? name : value}\n${name}\n#endif\n`,
    );
  assert.is(cpp(lines.join(""), "-P")?.trim(), "");
});

test.run();
