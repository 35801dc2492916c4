import { once } from "node:events";
import { PassThrough } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { readLines } from "../../src/base/read-lines.ts";

test("only a line feed ends a line, wherever the stream is cut", async () => {
  const expected = [JSON.stringify("a\u2028b\u2029c"), "", "ü", "last"];
  const bytes = Buffer.from(expected.join("\n"));
  for (let cut = 0; cut <= bytes.length; cut++) {
    const input = new PassThrough();
    const lines: string[] = [];
    readLines(input, (line) => lines.push(line));
    input.write(bytes.subarray(0, cut));
    await new Promise(setImmediate);
    await once(input.end(bytes.subarray(cut)), "end");
    assert.equal(lines, expected);
  }
});

test.run();
