// test-computes
// test-mostly-waits
// test-limit-ms: 400000
// test-budget-s: 30
/** A fuzzer that finds nothing has to be one that would have found something. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { variants } from "../../support/variants.ts";
import { runFuzz, type Transport } from "./fuzz-run.ts";
import { DEFECTS, type Defect } from "./planted-defects.ts";

const CASES = 2500;

/** What is said of each. */
const FINDINGS: { readonly [Name in Defect]: RegExp } = {
  "takes padding that is not zero": /a wrong reply: .*SUCCESS.* expected: .*GARBAGE_ARGS/,
  "takes bytes left over": /a wrong reply: .*(SUCCESS|SYSTEM_ERR).* expected: .*GARBAGE_ARGS/,
  "takes any credential": /a wrong reply: .* expected: .*AUTH_REJECTEDCRED/,
  "takes deeper trees": /a wrong reply: .*SUCCESS.* expected: .*GARBAGE_ARGS/,
  "does not answer": /(silence: the reply .*SUCCESS.* never came|closed before the reply)/,
  "answers something else": /a wrong reply: .*SUCCESS.* expected: .*SUCCESS/,
  "throws where nobody catches": /server: uncaughtException: Error: nobody catches this/,
  "rejects where nobody catches": /server: unhandledRejection: Error: nobody catches this/,
  "keeps every argument": /live bytes grew/,
  "leaves files open": /open files grew/,
};

async function isFoundOut(defect: Defect, over: Transport): Promise<void> {
  const { problems } = await runFuzz({
    seed: 1,
    first: 0,
    count: CASES,
    rounds: 1,
    over,
    lanes: 8,
    patienceMs: 2000,
    honest: undefined,
    defect,
  });
  assert.ok(problems.length > 0, "nothing was found");
  for (const problem of problems) assert.ok(FINDINGS[defect].test(problem), problem);
}

for (const defect of variants(DEFECTS, 3))
  test(`a server that ${defect} is found out`, () => isFoundOut(defect, "tcp"));

for (const defect of ["does not answer", "answers something else"] as const)
  test(`a server that ${defect} over UDP is found out`, () => isFoundOut(defect, "udp"));

test.run();
