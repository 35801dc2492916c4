import { isAscii } from "node:buffer";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { asciiEscapes, TextBuffer } from "../../src/base/text-buffer.ts";
import fc from "../support/fast-check.ts";

const escapeText = (text: string): string => JSON.stringify(text).slice(1, -1);

test("the buffer has the text and the escaped ASCII data, and nothing of other data", () => {
  const escapes = asciiEscapes(escapeText);
  const text = fc
    .tuple(
      fc.oneof(fc.string({ unit: "binary-ascii" }), fc.string({ unit: "binary" })),
      fc.constantFrom(1, 5, 900),
    )
    .map(([piece, count]) => piece.repeat(count));
  fc.assert(
    fc.property(fc.array(fc.array(fc.tuple(text, text), { maxLength: 4 }), { maxLength: 3 }), (pages) => {
      const output = new TextBuffer();
      const taken = pages.map((page) => {
        let expected = "";
        for (const [opening, field] of page) {
          const data = Buffer.from(field);
          assert.is(output.addAscii(opening, data, escapes), isAscii(data));
          output.addText(field);
          expected += (isAscii(data) ? opening + escapeText(field) : "") + field;
        }
        return { bytes: output.take(), expected };
      });
      for (const { bytes, expected } of taken) assert.is(bytes.toString(), expected);
    }),
  );
});

test.run();
