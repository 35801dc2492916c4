import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BulkError } from "../../../src/kv/bulk/base/errors.ts";
import { PLAN_MEMORY_BYTES } from "../../../src/kv/bulk/base/policy.ts";
import { type PlannedStep, StepLog } from "../../../src/kv/bulk/base/steps.ts";
import { failureOfClass } from "../../support/failure.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const VALUE_BYTES = 50_001;

/** Returns a step whose optional fields depend on the bits of `at`. */
function stepAt(at: number): PlannedStep {
  const stored = { key: Buffer.from(`value ${at}`), revision: at, length: VALUE_BYTES };
  return {
    key: Buffer.from(`key ${at}`),
    value: at & 1 ? (at & 128 ? stored : undefined) : Buffer.alloc(at & 64 ? 0 : VALUE_BYTES, at),
    modRevision: at & 2 ? undefined : at * 2 ** 32,
    source: at & 4 ? undefined : { key: Buffer.from(`from ${at}`), modRevision: at, isMoved: at % 3 === 0 },
    lease: at & 8 ? undefined : { id: at & 16 ? undefined : "0123456789abcdef", endMs: at + 0.5 },
    mayYield: (at & 32) === 0,
  };
}

test("a log returns every kind of step in order, from its file and from memory", async () => {
  const steps = Array.from({ length: Math.ceil((10 * PLAN_MEMORY_BYTES) / VALUE_BYTES) }, (_, at) =>
    stepAt(at),
  );
  await using log = new StepLog();
  for (const step of steps) {
    log.add(step);
    await log.spill();
  }
  assert.equal((await Array.fromAsync(log.pages())).flat(), steps);
});

test("only a large log with all its values needs the directory for temporary files", async () => {
  const { TMPDIR } = process.env;
  process.env["TMPDIR"] = join(scratchDirectory(), "missing");
  try {
    await using log = new StepLog();
    const step = { ...stepAt(0), value: Buffer.alloc(PLAN_MEMORY_BYTES / 4) };
    for (let count = 0; count < 3; count++) log.add(step);
    await log.spill();
    log.add(step);
    assert.is((await failureOfClass(BulkError, log.spill())).obstacle.code, "scratchFile");
    log.add(stepAt(129));
    await log.spill();
    assert.is((await Array.fromAsync(log.pages())).flat().length, 5);
  } finally {
    if (TMPDIR === undefined) delete process.env["TMPDIR"];
    else process.env["TMPDIR"] = TMPDIR;
  }
});

test.run();
