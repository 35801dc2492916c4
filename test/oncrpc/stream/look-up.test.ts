/** One question for each name at a time, and the last answer meanwhile. */
import type { LookupAddress } from "node:dns";
import type { LookupFunction } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { sharedLookUp } from "../../../src/oncrpc/stream/look-up.ts";

interface Question {
  readonly host: string;
  answer(address: string): void;
  fail(code: string): void;
}

/** A system whose answers come when the test gives them. */
function bench(
  patienceMs = 1,
  nowMs = () => 0,
): { readonly questions: Question[]; find(host: string): Promise<string> } {
  const questions: Question[] = [];
  const lookUp: LookupFunction = sharedLookUp(
    (host, _options, callback) => {
      questions.push({
        host,
        answer: (address) => callback(null, [{ address, family: 4 }]),
        fail: (code) => callback(Object.assign(new Error(code), { code }), []),
      });
    },
    patienceMs,
    nowMs,
  );
  const find = (host: string): Promise<string> =>
    new Promise((resolve, reject) => {
      lookUp(host, { all: true }, (error, found) => {
        if (error === null) resolve((found as LookupAddress[]).map(({ address }) => address).join());
        else reject(error);
      });
    });
  return { questions, find };
}

test("who asks while a name is looked up waits for the same answer; another name has its own", async () => {
  const { questions, find } = bench();
  const found = [find("a"), find("a"), find("b")];
  assert.equal(
    questions.map(({ host }) => host),
    ["a", "b"],
  );
  questions[1]!.answer("10.0.0.2");
  assert.is(await found[2], "10.0.0.2");
  questions[0]!.answer("10.0.0.1");
  assert.equal(await Promise.all(found), ["10.0.0.1", "10.0.0.1", "10.0.0.2"]);
});

test("without an answer the last one is taken, and there is still one question only", async () => {
  const { questions, find } = bench();
  const first = find("a");
  questions[0]!.answer("10.0.0.1");
  await first;
  for (let i = 0; i < 5; i++) assert.is(await find("a"), "10.0.0.1");
  assert.is(questions.length, 2);
  questions[1]!.answer("10.0.0.9");
  const moved = find("a");
  questions[2]!.answer("10.0.0.9");
  assert.is(await moved, "10.0.0.9");
});

test("a name that nobody can say anything of keeps its address; one that is gone does not", async () => {
  const { questions, find } = bench(60_000);
  const first = find("a");
  questions[0]!.answer("10.0.0.1");
  await first;
  const again = find("a");
  questions[1]!.fail("EAI_AGAIN");
  assert.is(await again, "10.0.0.1");
  const gone = find("a").catch((error: NodeJS.ErrnoException) => error.code);
  questions[2]!.fail("ENOTFOUND");
  assert.is(await gone, "ENOTFOUND");
});

test("a first question without an answer is an error like any other", async () => {
  const { questions, find } = bench();
  const failed = find("a").catch((error: NodeJS.ErrnoException) => error.code);
  questions[0]!.fail("EAI_AGAIN");
  assert.is(await failed, "EAI_AGAIN");
});

test("the result of a slow lookup is reused for a while, unless no name server responded", async () => {
  let nowMs = 0;
  const { questions, find } = bench(1, () => nowMs);
  const findAll = () =>
    Promise.all(["known", "unknown", "silent"].map((host) => find(host).catch(({ code }) => code)));
  const first = findAll();
  nowMs = 5_000;
  questions[0]!.answer("10.0.0.1");
  questions[1]!.fail("ENOTFOUND");
  questions[2]!.fail("EAI_AGAIN");
  await first;

  const second = findAll();
  assert.is(questions.length, 4);
  questions[3]!.answer("10.0.0.3");
  assert.equal(await second, ["10.0.0.1", "ENOTFOUND", "10.0.0.3"]);

  nowMs = 10_000;
  await find("known");
  assert.is(questions.length, 5);
});

test.run();
