/** The codec, bundled for browsers, in a world that has nothing of Node. */

import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { createContext, runInContext } from "node:vm";
import { build } from "esbuild";
import { test } from "uvu";
import * as assert from "uvu/assert";
import * as here from "../../src/xdr/index.ts";
import { type File, fileCodec } from "../rpcgen/golden/rfc4506.ts";
import { anyText } from "../support/any-text.ts";
import { hex } from "../support/bytes.ts";
import fc from "../support/fast-check.ts";

const ROOT = join(dirname(fileURLToPath(import.meta.url)), "..", "..");

interface Bundle {
  readonly xdr: typeof here;
  readonly fileCodec: typeof fileCodec;
}

/** What a page gets that imports the codec and what the compiler has made of a `.x` file. */
async function inBrowser(): Promise<Bundle> {
  const { outputFiles } = await build({
    stdin: {
      contents: `export * as xdr from "./src/xdr/index.ts"; export { fileCodec } from "./test/rpcgen/golden/rfc4506.ts";`,
      resolveDir: ROOT,
      loader: "ts",
    },
    bundle: true,
    platform: "browser",
    format: "iife",
    globalName: "bundle",
    write: false,
  });
  // Of the platform, beside the language itself: what browsers have, too (Encoding Standard).
  const page = createContext({ TextDecoder, TextEncoder });
  assert.is(runInContext("typeof Buffer + typeof process + typeof require", page), "undefined".repeat(3));
  return runInContext(`${outputFiles[0]!.text}; bundle`, page);
}

const browser = await inBrowser();

/** Both write the same bytes, and read the same value from them. */
function agree<T>(codecOf: (xdr: typeof here) => here.Codec<T>, value: T): void {
  const bytes = here.encodeXdr(codecOf(here), value);
  const there = codecOf(browser.xdr);
  assert.is(hex(browser.xdr.encodeXdr(there, value)), hex(bytes));
  const [theirs, ours] = [browser.xdr.decodeXdr(there, bytes), here.decodeXdr(codecOf(here), bytes)];
  // An array of that world is none of this one.
  if (ours instanceof Uint8Array) assert.is(hex(theirs as Uint8Array), hex(ours));
  else assert.equal(theirs, ours);
}

test("text of every length and script has the same bytes as in Node", async () => {
  await fc.assert(fc.property(anyText(100), (text) => agree(({ stringCodec }) => stringCodec(), text)));
  agree(({ stringCodec }) => stringCodec(), "a".repeat(300_000));
});

test("numbers and opaque data have the same bytes as in Node", async () => {
  await fc.assert(fc.property(fc.double(), (value) => agree(({ doubleCodec }) => doubleCodec, value)));
  await fc.assert(
    fc.property(fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }), (value) =>
      agree(({ uhyperCodec }) => uhyperCodec, value),
    ),
  );
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 50 }), (value) =>
      agree(({ varOpaqueCodec }) => varOpaqueCodec(), value),
    ),
  );
});

test("generated code runs there: the example of RFC 4506 §7", () => {
  const file: File = {
    filename: "sillyprog",
    type: { kind: 2, interpretor: "lisp" },
    owner: "john",
    data: new TextEncoder().encode("(quit)"),
  };
  const bytes = browser.xdr.encodeXdr(browser.fileCodec, file);
  assert.is(hex(bytes), hex(here.encodeXdr(fileCodec, file)));
  assert.is(browser.xdr.decodeXdr(browser.fileCodec, bytes).filename, "sillyprog");
});

test("what does not fit is an error there, too", () => {
  const { encodeXdr, int32Codec, stringCodec } = browser.xdr;
  assert.throws(() => encodeXdr(int32Codec, 2 ** 31), /is not of type int/);
  assert.throws(() => encodeXdr(stringCodec(3), "äää"), /length 6 exceeds 3/);
});

test.run();
