/**
 * What stock rpcgen takes besides the RFCs means here what it means in C: numbers of constants, members, programs,
 * versions and procedures, texts, and the bytes of values of all types that C has names for.
 */
import { copyFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Codec, decodeXdr, encodeXdr } from "../../../src/xdr/index.ts";
import * as stock from "../../rpcgen/golden/stock.ts";
import { modelOf, readGolden } from "../../rpcgen/support.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { runProgram } from "../../support/program.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileGenerated, compileProgram, missingCPackages, rpcgen } from "../../support/stock-rpcgen.ts";

const HERE = dirname(fileURLToPath(import.meta.url));
const MISSING = missingCPackages();

/** The number of each name in the file; constants whose value is a text are left out. */
function numbers(): Map<string, bigint> {
  const found = new Map<string, bigint>();
  for (const definition of modelOf(readGolden("stock.x")).definitions) {
    if (definition.kind === "const" && typeof definition.value === "bigint") {
      found.set(definition.name, definition.value);
    } else if (definition.kind === "enum") {
      for (const member of definition.members) found.set(member.name, BigInt(member.value));
    } else if (definition.kind === "program") {
      found.set(definition.name, BigInt(definition.number));
      for (const version of definition.versions) {
        found.set(version.name, BigInt(version.number));
        for (const procedure of version.procedures) found.set(procedure.name, BigInt(procedure.number));
      }
    }
  }
  // A macro of the preprocessor is no constant of the header.
  found.delete("MAXNAME");
  return found;
}

const TEXTS = { GREETING: stock.GREETING, WORDS: stock.WORDS, OF_WORDS: stock.OF_WORDS };

const words: stock.Words = {
  a: 4000000000,
  b: -5000000000n,
  c: -3,
  d: -4,
  e: -5,
  f: 4000000006,
  g: 207,
  h: 18000000000000000008n,
  i: -9,
  j: 60010,
  k: 4000000011,
  l: 4000000012,
  m: 213,
  n: 60014,
  o: -15n,
  p: 18000000000000000016n,
  q: -17n,
  r: 18000000000000000018n,
  s: -19,
  t: 220,
  u: -21,
  v: 60022,
  w: -23,
  x: 4000000024,
  y: -25n,
  z: 18000000000000000026n,
};

const bytes = (text: string): Uint8Array<ArrayBuffer> => Uint8Array.from(Buffer.from(text));

const last: stock.Node = { name: "last", bytes: bytes("bytes of"), letters: [], next: null };
const first: stock.Node = { name: "", bytes: bytes("12345678"), letters: [0x78, -1], next: last };

/** A value that test/system/interop/c/stock-dialect.c encodes, with its codec here. */
function same<T>(codec: Codec<T>, value: T): { readonly codec: Codec<unknown>; readonly value: unknown } {
  return { codec: codec as Codec<unknown>, value };
}

const VALUES: Readonly<Record<string, ReturnType<typeof same>>> = {
  words: same(stock.wordsCodec, words),
  letter_a: same(stock.letterCodec, { which: 97, all: words }),
  letter_b: same(stock.letterCodec, { which: 98 }),
  letter_z: same(stock.letterCodec, { which: 122, other: -1n }),
  truth_yes: same(stock.truthCodec, { which: 1, yes: stock.Implied.H }),
  truth_no: same(stock.truthCodec, { which: 0 }),
  list_none: same(stock.listCodec, null),
  list_two: same(stock.listCodec, first),
  from_c: same(stock.fromCCodec, { object: bytes("abc"), key: bytes("secret!\0"), name: "unix.0@host" }),
  wide_below: same(stock.wideCodec, { which: -5000000000n, below: -6 }),
  wide_nothing: same(stock.wideCodec, { which: 8n }),
  wide_other: same(stock.wideCodec, { which: 5000000000n, other: -7n }),
  lists: same(stock.stockUnionCodec, { which: 0xf000000000000000n, lists: { first: [1], second: [-2, 3] } }),
  outside: same(stock.twiceCodec, { b: -8n }),
  echo: same(stock.DO_ECHO.args, "a string as an argument"),
};

testThatNeeds(lackOf(MISSING), "stock.x means in TypeScript what it means in C", async () => {
  const directory = scratchDirectory();
  const { xdr } = rpcgen(join(HERE, "..", "..", "rpcgen", "golden", "stock.x"), directory);
  const source = join(directory, "stock-dialect.c");
  copyFileSync(join(HERE, "c", "stock-dialect.c"), source);
  const names = [
    ...[...numbers().keys()].map((name) => `NUMBER(${name})\n`),
    ...Object.keys(TEXTS).map((name) => `TEXT(${name})\n`),
  ];
  writeFileSync(join(directory, "names.h"), names.join(""));
  const program = compileProgram(source, compileGenerated([xdr], directory), directory);
  const { exitCode, stdout, stderr } = await runProgram(program, []);
  assert.is(exitCode, 0, stderr);
  const said = new Map(
    stdout
      .trimEnd()
      .split("\n")
      .map((line) => line.split(" "))
      .map(([kind, name, value = ""]) => [`${kind} ${name}`, value]),
  );
  assert.is(said.size, names.length + Object.keys(VALUES).length, stdout);
  for (const [name, value] of numbers()) assert.is(said.get(`number ${name}`), value.toString(), name);
  for (const [name, text] of Object.entries(TEXTS)) {
    assert.is(said.get(`text ${name}`), Buffer.from(text).toString("hex"), name);
  }
  for (const [name, { codec, value }] of Object.entries(VALUES)) {
    const encoded = said.get(`value ${name}`) ?? "";
    assert.is(Buffer.from(encodeXdr(codec, value)).toString("hex"), encoded, name);
    assert.equal(decodeXdr(codec, Uint8Array.from(Buffer.from(encoded, "hex"))), value, name);
  }
});

test("the numbers of the code are those of the model", () => {
  assert.equal(
    [stock.FROM_C, stock.OF_CONSTANT, stock.OCTAL, stock.BY_NAME, stock.LATER, stock.UNSIGNED],
    [40, 33, 8, 8, -3, 4294967295],
  );
  assert.equal([stock.CHOSEN, stock.OF_PROCEDURE, stock.MAXNAME], [1, 8, 32]);
  assert.equal(stock.Implied, { A: 0, B: 1, C: 7, D: 8, E: 8, F: 9, G: -3, H: -2, I: -1 });
  const { prog, vers, proc } = stock.DO_ECHO;
  assert.equal([prog, vers, proc], [0x20000099, 1, 8]);
});

test.run();
