/** What the fuzzer takes for right, on calls whose answers are known without it. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Chance } from "./chance.ts";
import { expectationOf } from "./expectation.ts";
import { fragment } from "./framing.ts";
import { PROG, procedureNamed } from "./gauntlet-model.ts";
import { type Items, messageOf, words } from "./items.ts";
import { answerTo } from "./oracle.ts";
import { callHeader, excessiveCall, randomCall } from "./random-call.ts";
import { readRecords } from "./record-stream.ts";
import { readWhole } from "./validity.ts";

function callOf(name: string, ...args: number[]): Buffer {
  const header = callHeader(procedureNamed(name), new Chance(1, 1), Number.POSITIVE_INFINITY);
  return Buffer.concat([messageOf(header), words(...args)]);
}

/** A call without credentials. */
function bare(...values: number[]): Buffer {
  return words(7, 0, 2, PROG, 4, 1, ...values);
}

test("RFC 5531 §9: a call that no mutation has touched succeeds with its arguments, unless it asks for failure", () => {
  for (let number = 0; number < 3000; number++) {
    const items: Items = randomCall(new Chance(3, number));
    const answer = answerTo(messageOf(items))!;
    const proc = items.find((item) => item.kind === "proc")!.bytes.readUInt32BE();
    if (proc === procedureNamed("GAUNTLET_FAIL").proc) assert.is(answer.kind, "SYSTEM_ERR");
    else {
      assert.is(answer.kind, "SUCCESS", `case ${number}`);
      const args = messageOf(items.filter((item) => item.part === "args"));
      assert.ok(answer.bytes.subarray(24).equals(args));
    }
  }
});

test("RFC 4506 §4: lengths beyond their bounds are garbage, in a credential as in arguments", () => {
  const kinds = new Set<string | undefined>();
  for (let number = 0; number < 1000; number++) {
    const items = excessiveCall(new Chance(4, number));
    const isExcessive = items.some((item, i) => {
      const isLength = item.kind === "length" || item.kind === "count" || item.kind === "auth length";
      return isLength && items[i]!.bytes.readUInt32BE() > item.bound!;
    });
    const kind = answerTo(messageOf(items))?.kind;
    assert.is(kind === "GARBAGE_ARGS" || kind === "AUTH_BADCRED", isExcessive, `case ${number}: ${kind}`);
    kinds.add(kind);
  }
  assert.ok(["GARBAGE_ARGS", "AUTH_BADCRED", "SUCCESS"].every((kind) => kinds.has(kind)));
});

test("RFC 4506 §4: each kind of bad item is told from a good one", () => {
  const type = procedureNamed("GAUNTLET_EVERYTHING").args;
  const scalars = [1, 2, 3, 3, 4, 4, 0x3f80_0000, 0x3ff0_0000, 0, 1, 5];
  const bytes = [0x0102_0300, 1, 0xff00_0000, 2, 0xc3a9_0000];
  const arrays = [1, 2, 1, 9, 0];
  const rest = [2, 1, 0x6100_0000, 1, 7, 7, 1, 9, 0, 1, 5, 0, 0];
  const good = [...scalars, ...bytes, ...arrays, ...rest];
  const isValid = (change: (value: number[]) => void): boolean => {
    const changed = [...good];
    change(changed);
    return readWhole(type, words(...changed)) !== undefined;
  };
  const at = (position: number, value: number) => (all: number[]) => {
    all[position] = value;
  };
  assert.ok(isValid(() => {}));
  assert.ok(!isValid(at(9, 2)), "bool");
  assert.ok(!isValid(at(10, 3)), "enum");
  assert.ok(!isValid(at(11, 0x0102_0304)), "padding of opaque[3]");
  assert.ok(!isValid(at(12, 65)), "opaque<64>");
  assert.ok(!isValid(at(13, 0xff00_0001)), "padding of opaque<64>");
  assert.ok(isValid(at(15, 0xc328_0000)), "a string has any bytes");
  assert.ok(!isValid(at(18, 9)), "array<8>");
  assert.ok(!isValid(at(21, 4)), "discriminant");
  assert.ok(!isValid(at(24, 2)), "bool as discriminant");
  assert.ok(!isValid(at(27, 2)), "optional");
  assert.ok(!isValid((all) => void all.pop()), "cut off");
  assert.ok(!isValid((all) => void all.push(0)), "left over");
  assert.equal(readWhole(type, words(...good.with(6, 0x7f80_0001))), [{ at: 24, size: 4 }]);
});

test("RFC 5531 §9: the header is judged before what is behind it", () => {
  const kindOf = (message: Buffer): string | undefined => answerTo(message)?.kind;
  assert.is(kindOf(bare(0, 0, 0, 0, 5)), "SUCCESS");
  assert.is(kindOf(bare(0, 0, 0, 0)), "GARBAGE_ARGS");
  assert.is(kindOf(bare(0, 0, 0)), "AUTH_BADVERF");
  assert.is(kindOf(bare(0, 401)), "AUTH_BADCRED");
  assert.is(kindOf(bare(1, 0, 0, 0, 5)), "AUTH_BADCRED");
  assert.is(kindOf(bare(5, 0, 0, 0, 5)), "AUTH_REJECTEDCRED");
  assert.is(kindOf(words(7, 0, 3)), "RPC_MISMATCH");
  assert.is(kindOf(words(7, 0)), undefined);
  assert.is(kindOf(words(7, 1, 2, PROG, 4, 1, 0, 0, 0, 0, 5)), undefined);
  assert.is(kindOf(words(7, 0, 2, PROG + 1, 4, 1, 0, 0, 0, 0)), "PROG_UNAVAIL");
  assert.is(kindOf(words(7, 0, 2, PROG, 3, 1, 0, 0, 0, 0)), "PROG_MISMATCH");
  assert.is(kindOf(words(7, 0, 2, PROG, 4, 2, 0, 0, 0, 0)), "PROC_UNAVAIL");
  assert.is(kindOf(words(7, 0, 2, PROG, 4, 0, 0, 0, 0, 0)), "SUCCESS");
  assert.is(kindOf(callOf("GAUNTLET_FAIL", 0)), "SYSTEM_ERR");
});

test("a number that is none may come back as another one, and as nothing else", () => {
  const call = words(7, 0, 2, PROG, 2, 1, 0, 0, 0, 0, 1, 2, 3, 3, 4, 4, 0x7f80_0001, 0x3ff0_0000, 0, 1, 5);
  const answer = answerTo(call)!;
  const reply = (float: number): Buffer => {
    const bytes = Buffer.from(answer.bytes);
    bytes.writeUInt32BE(float, 24 + 24);
    return bytes;
  };
  assert.ok(answer.isMetBy(reply(0x7fc0_0000)));
  assert.not(answer.isMetBy(reply(0x7f80_0000)));
  assert.not(answer.isMetBy(reply(0x7fc0_0000).fill(9, 44, 48)));
});

test("RFC 5531 §11: records are joined of fragments; one that is broken ends the stream", () => {
  const [a, b] = [Buffer.from("abcd"), Buffer.from("efg")];
  const whole = readRecords(Buffer.concat([fragment(a, false), fragment(b, true), fragment(b, true)]));
  assert.equal([whole.messages.map(String), whole.end], [["abcdefg", "efg"], "whole"]);
  const broken = readRecords(Buffer.concat([fragment(a, true), words(0), fragment(b, true)]));
  assert.equal([broken.messages.map(String), broken.end], [["abcd"], "broken"]);
  assert.is(readRecords(words(0x8040_0001)).end, "broken");
  assert.is(readRecords(words(0x8040_0000)).end, "unfinished");
  const bytes = (count: number): Buffer => Buffer.alloc(5 * count, fragment(Buffer.from("a"), false));
  assert.is(readRecords(Buffer.concat([bytes(1023), fragment(b, true)])).end, "whole");
  assert.is(readRecords(Buffer.concat([bytes(1024), fragment(b, true)])).end, "broken");
});

test("a stream that breaks off is answered as far as it goes, and the connection closed", () => {
  const call = fragment(bare(0, 0, 0, 0, 5), true);
  const expected = (stream: Buffer): unknown => {
    const { answers, close } = expectationOf(stream, "open");
    return [answers.map((answer) => answer.kind), close];
  };
  assert.equal(expected(Buffer.concat([call, call])), [["SUCCESS", "SUCCESS"], "none"]);
  assert.equal(expected(Buffer.concat([call, words(0), call])), [["SUCCESS"], "violation"]);
  assert.equal(expected(Buffer.concat([call, fragment(words(1), true), call])), [["SUCCESS"], "violation"]);
  assert.is(expectationOf(call.subarray(0, 9), "half-close").close, "end");
});

test.run();
