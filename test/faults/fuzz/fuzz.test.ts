// test-computes
// test-limit-ms: 300000
// test-budget-s: 25
/**
 * Mutated calls: whatever comes, each answer is the one that RFC 5531 wants or a closed connection,
 * nothing goes wrong in the server, and it holds no more afterwards than before. `npm run faults -- fuzz` plays as many as one likes.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { SEED } from "../../support/seeds.ts";
import { fuzzCase } from "./fuzz-case.ts";
import { type FuzzReport, runFuzz, type Transport } from "./fuzz-run.ts";
import type { AnswerKind } from "./oracle.ts";

/** A machine that has other things to do may take its time; that answers take less than a second `npm run faults -- fuzz` shows. */
const PATIENCE_MS = 60_000;

const ANSWERS: readonly AnswerKind[] = [
  "SUCCESS",
  "PROG_UNAVAIL",
  "PROG_MISMATCH",
  "PROC_UNAVAIL",
  "GARBAGE_ARGS",
  "SYSTEM_ERR",
  "RPC_MISMATCH",
  "AUTH_BADCRED",
  "AUTH_REJECTEDCRED",
  "AUTH_BADVERF",
];

async function fuzz(over: Transport, count: number): Promise<FuzzReport> {
  const report = await runFuzz({
    seed: SEED,
    first: 0,
    count,
    rounds: 1,
    over,
    lanes: 16,
    patienceMs: PATIENCE_MS,
    honest: { inFlight: 2, ratePerSecond: 500, aloneMs: 0 },
  });
  assert.ok(report.problems.length === 0, report.problems.join("\n"));
  assert.is(report.tally.cases, count);
  assert.ok(report.honest!.calls > 0, "the honest client has called");
  return report;
}

test("12,000 cases over TCP: no crash, no wrong answer, no silence, no memory kept; an honest client is served", async () => {
  const { tally } = await fuzz("tcp", 12_000);
  // Each of the answers was really asked for, and so were closed connections.
  for (const kind of ANSWERS)
    assert.ok((tally.answers.get(kind) ?? 0) > 100, `${kind}: ${tally.answers.get(kind)}`);
  assert.ok(tally.closed > 100);
});

test("1,500 cases over a Unix-domain socket: the same", async () => {
  await fuzz("unix", 1500);
});

test("3,000 cases over UDP: the same, and what is not a call has no answer", async () => {
  await fuzz("udp", 3000);
});

testThatNeeds(lackOf(CERTIFICATE_TOOLS_MISSING), "1,000 cases inside TLS: the same", async () => {
  await fuzz("tls", 1000);
});

test("a case is made of its seed and number alone", () => {
  for (let number = 0; number < 200; number++) {
    assert.equal(fuzzCase(1, number), fuzzCase(1, number));
    assert.not.equal(fuzzCase(1, number).stream, fuzzCase(2, number).stream);
  }
});

test.run();
